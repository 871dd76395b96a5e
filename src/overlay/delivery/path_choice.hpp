// Decides which way the messages of a name take, and why. The Distributor follows the answer, and
// `canopy tree` shows it. The answer depends only on the interest table.
#pragma once

#include <canopy/route_state.hpp>

#include "overlay/interest/index.hpp"

namespace canopy::delivery {

// A text with more routes than this uses its tree.
inline constexpr std::size_t route_peers_max = 64;

enum class Path : std::uint8_t {
  filters,       // Only the matching routes, patterns, queue groups and logs get copies.
  both,          // Those get copies, and so does the group of the name.
  group,         // The message goes to the group, and the others get copies after its verdict.
  created_group  // The same applies, and the table knows that the group was created.
};

struct Way {
  Path path = Path::filters;
  RouteState reason = RouteState::unknown;     // This says why the name has routes or has none.
  const interest::Targets* literal = nullptr;  // These entries have the name itself as their text.
  bool routed = false;      // The name's routes are taken, unless RouteChoice diverts them.
  bool needs_tree = false;  // The tree will go on getting copies beside the routes.
  PeerRef bypassed_root =
      {};                // It is set if the routes reach all members, so the root gets no copy.
  bool deleted = false;  // The group's root decides whether the matching entries get the message.

  // Whether only patterns, queue groups or logs get the message.
  bool skips_group() const noexcept { return path == Path::filters && !routed; }
};

// Returns RouteState::direct if publishers may take the text's routes, or else the reason why not.
RouteState route_state(const interest::Index& index, const interest::Targets& targets);

// `matches` are those of the name. `counts_members` is for AckMode::members.
Way choose_path(const interest::Index& index, std::string_view creator, std::string_view name,
                const interest::Matches& matches, bool counts_members);

}  // namespace canopy::delivery
