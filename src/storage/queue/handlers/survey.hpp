// Reports the depth and age of the queues of all accounts and regions, for monitoring.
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
};

struct Survey {
  std::vector<QueueSummary> queues;  // sorted; at most survey_queues_max
  bool complete = true;
};

// Returns an ExtensionResult for one partition.
Outcome survey_queues(State& state);

// Combines the results of all partitions.
Survey decode_survey(const ExtensionResult& result);

}  // namespace canopy::queue
