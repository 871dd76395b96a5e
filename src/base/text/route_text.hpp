// The JSON value and the explanation of each RouteState.
#pragma once

#include <string_view>

#include <canopy/route_state.hpp>

namespace canopy {

struct RouteStateText {
  std::string_view name;
  std::string_view explanation;
};

constexpr RouteStateText describe_routes(RouteState state) noexcept {
  switch (state) {
    case RouteState::direct: return {"direct", "publishers send straight to the members"};
    case RouteState::none: return {"none", "none, because no publisher has one at present"};
    case RouteState::created: return {"created", "none, because the group was created"};
    case RouteState::disabled:
      return {"disabled", "none, because a peer limits publish rates or who may create groups"};
    case RouteState::too_many_members:
      return {"too_many_members", "none, because the group has too many members"};
    case RouteState::sole_publisher:
      return {"sole_publisher", "the only publishing peer sends straight to the members"};
    case RouteState::unknown: break;
  }
  return {"unknown", "unknown"};
}

constexpr RouteState routes_named(std::string_view name) noexcept {
  using enum RouteState;
  for (const RouteState state : {direct, none, created, disabled, too_many_members, sole_publisher})
    if (describe_routes(state).name == name) return state;
  return unknown;
}

}  // namespace canopy
