// Reports the depth, age and traffic of the queues of all accounts and regions, for monitoring.
//
// A survey is an ExtensionCall that the queue machine answers itself. It changes nothing, and its
// cost is bounded.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "storage/queue/api/actions.hpp"

namespace canopy::queue {

struct State;

inline constexpr std::string_view survey_extension = "survey";
inline constexpr std::size_t survey_queues_max = 1'000;

struct QueueSummary {
  QueueName name;
  std::uint64_t visible = 0;
  std::uint64_t in_flight = 0;
  std::uint64_t delayed = 0;
  std::uint64_t oldest_age_ms = 0;  // a lower bound if the queue has very many message groups
  std::string dead_letter_arn;      // empty without a redrive policy
  // Messages since its partition loaded the queue.
  std::uint64_t sent = 0;
  std::uint64_t received = 0;
  std::uint64_t deleted = 0;
  std::uint64_t activity = 0;  // see Activity
};

struct Survey {
  std::vector<QueueSummary> queues;  // sorted; the survey_queues_max busiest, then by name
  bool complete = true;
};

// Returns an ExtensionResult for one partition. The prefix of the names is the call's body.
Outcome survey_queues(State& state, std::string_view prefix);

// Combines the results of all partitions.
Survey decode_survey(const ExtensionResult& result);

}  // namespace canopy::queue
