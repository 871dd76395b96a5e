// What a gateway has counted for each of its topics, for monitoring. Plain values.
#pragma once

#include <vector>

#include "storage/topic/api/names.hpp"
#include "storage/topic/state/counts.hpp"

namespace canopy::topic {

inline constexpr std::size_t reported_topics_max = 1000;

struct TopicTraffic {
  TopicName name;
  std::array<std::uint64_t, count_names.size()> counts{};  // since the topic was loaded
  std::uint64_t activity = 0;                              // see queue::Activity

  std::uint64_t operator[](Count what) const { return counts.at(static_cast<std::size_t>(what)); }
};

struct TrafficReport {
  std::vector<TopicTraffic> topics;  // the reported_topics_max busiest
  bool complete = true;
};

}  // namespace canopy::topic
