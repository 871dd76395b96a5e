// Decides which way the messages of a name take, and why. The Distributor follows the answer, and
// `canopy tree` shows it. It depends only on the interest table and the time.
#pragma once

#include <canopy/route_state.hpp>

#include "overlay/interest/index.hpp"

namespace canopy::delivery {

inline constexpr std::size_t route_peers_max = 64;  // of one text

enum class Path : std::uint8_t {
  filters,       // only the matching routes, patterns, queue groups and logs
  both,          // those, and the group of the name
  group,         // only the group; pattern subscribers are its members
  created_group  // the same, and the table knows that it was created
};

struct Way {
  Path path = Path::filters;
  RouteState reason = RouteState::unknown;     // why its own subscribers have routes, or none
  const interest::Targets* literal = nullptr;  // with those routes
  bool routed = false;      // they are taken, unless RouteChoice finds them crowded
  bool needs_tree = false;  // the tree will go on getting copies
  PeerRef bypassed_root = {};
  bool deleted = false;  // its root says whether the matching entries get the message

  // Only patterns, queue groups or logs get the name.
  bool skips_group() const noexcept { return path == Path::filters && !routed; }
};

// RouteState::direct if publishers may take the text's routes, and otherwise why not.
RouteState route_state(const interest::Index& index, const interest::Targets& targets);

// `matches` are those of the name. `counts_members` is for AckMode::members.
Way choose_path(const interest::Index& index, std::string_view creator, std::string_view name,
                const interest::Matches& matches, bool counts_members, MonoTime now);

}  // namespace canopy::delivery
