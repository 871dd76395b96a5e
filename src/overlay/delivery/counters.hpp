// What a peer has counted in its interest table and on its channels.
#pragma once

#include <cstdint>

namespace canopy::delivery {

struct Counters {
  std::uint64_t announcements = 0;
  std::uint64_t announcement_timeouts = 0;
  std::uint64_t refused = 0;
  std::uint64_t missed = 0;
  std::uint64_t filters = 0;
  std::uint64_t names = 0;
  std::uint64_t bypassed = 0;
  std::uint64_t reassigned = 0;
  std::uint64_t handed_back = 0;
  std::uint64_t discarded = 0;
  std::uint64_t unassigned = 0;
  std::uint64_t routed = 0;
  std::uint64_t diverted = 0;
  std::uint64_t routes_refused = 0;
  std::uint64_t carried = 0;
  std::uint64_t rounds = 0;
  std::uint64_t rounds_incomplete = 0;
};

}  // namespace canopy::delivery
