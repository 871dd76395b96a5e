// Whether a group's messages take routes (docs/reference/delivery.md), or why they do not.
#pragma once

#include <cstdint>

namespace canopy {

enum class RouteState : std::uint8_t {
  unknown,
  direct,
  none,
  created,
  disabled,
  too_many_members,
  sole_publisher
};

}  // namespace canopy
