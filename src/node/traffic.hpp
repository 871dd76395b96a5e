// The cluster's busiest names and its slow subscribers, as `canopy top` shows them.
#pragma once

#include <chrono>

#include <canopy/census.hpp>

#include "overlay/peer/common/traffic_meter.hpp"

namespace canopy::node {

struct TrafficOptions {
  static constexpr std::size_t names_max = 100;
  static constexpr std::size_t patterns_max = 64;

  std::size_t names = 10;
  std::chrono::milliseconds window = std::chrono::seconds(1);
  // With creators. If there are any, peers report only the names that match one of them.
  std::vector<GroupName> patterns = {};
  // Is called on the overlay's thread for each name and pattern of the result.
  std::function<bool(const GroupName&)> is_visible;
};

struct Traffic {
  struct Name {
    GroupName name;
    double messages_per_s = 0;
    double bytes_per_s = 0;
    std::vector<std::string> publishers = {};  // peers, the busiest first
    std::vector<std::string> subscribers = {};
  };
  struct Slow {
    GroupName name;
    std::string peer;
    std::string subscriber;
    peer::SlowState state = {};
    std::uint64_t lost = 0;
  };

  std::vector<Name> names;    // the busiest first
  std::vector<Slow> slow;     // the worst first
  double messages_per_s = 0;  // of all names, also those that are not visible
  double bytes_per_s = 0;
  std::size_t peers = 0;  // that have answered
  std::vector<MissingPeer> missing;
  bool complete = false;
};

}  // namespace canopy::node
