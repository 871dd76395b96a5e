// Whether a group's messages take routes (docs/reference/delivery.md), or why they do not.
#pragma once

#include <cstdint>

namespace canopy {

enum class RouteState : std::uint8_t {
  unknown,
  direct,
  mixed,
  needs_positions,
  created,
  disabled,
  too_many_members,
  sole_publisher
};

}  // namespace canopy
