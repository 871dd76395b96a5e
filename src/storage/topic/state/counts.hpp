// The events that are counted for each topic and for the whole gateway.
#pragma once

#include <array>
#include <cstdint>
#include <string_view>

namespace canopy::topic {

enum class Count : std::uint8_t {
  published,
  duplicates,
  throttled,
  delivered,
  filtered,
  retried,
  dead_lettered,
  dropped,
  unsupported,
  suspensions,
  loops,
  discarded,
};

// In the order of Count.
inline constexpr auto count_names = std::to_array<std::string_view>(
    {"published", "duplicates", "throttled", "delivered", "filtered", "retried", "dead_lettered",
     "dropped", "unsupported", "suspensions", "loops", "discarded"});

}  // namespace canopy::topic
