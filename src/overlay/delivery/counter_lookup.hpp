// Reads one counter of the interest table or the channels, for the simulator and for tests.
#pragma once

#include "overlay/delivery/parts.hpp"

namespace canopy::delivery {

// Throws if there is no such counter.
inline std::uint64_t counter_of(const Parts& parts, std::string_view name) {
  std::optional<std::uint64_t> found;
  parts.add_counters([&](std::uint64_t value, const CounterInfo& info) {
    if (info.name == name) found = value;
  });
  return found.value();
}

}  // namespace canopy::delivery
