#include "overlay/delivery/path_choice.hpp"

#include <algorithm>

#include "base/text.hpp"

namespace canopy::delivery {

RouteState route_state(const interest::Index& index, const interest::Targets& targets) {
  // A pattern without its tree can be reached in no other way. Its owner joins the tree when routes
  // are disabled.
  if (targets.route_only_count != 0) return RouteState::direct;
  if (!index.uses_routes()) return RouteState::disabled;
  if (targets.routes.empty()) return RouteState::none;
  return targets.routes.size() > route_peers_max ? RouteState::too_many_members
                                                 : RouteState::direct;
}

Way choose_path(const interest::Index& index, std::string_view creator, std::string_view name,
                const interest::Matches& matches, bool counts_members) {
  // No group can have such a long name.
  if (name.size() > max_name_size) return {Path::filters};
  const interest::Targets* literal =
      !matches.empty() && matches.back()->literal ? matches.back() : nullptr;
  const bool has_routes = literal && !literal->routes.empty();
  const RouteState unrouted = index.uses_routes() ? RouteState::none : RouteState::disabled;
  const interest::NameCounts* counts =
      index.has_names()
          ? index.find_name(literal ? literal->hash : interest::hash_name(creator, name))
          : nullptr;
  if ((counts && counts->created != 0) || index.is_protected(creator, name))
    return {.path = Path::created_group,
            .reason = has_routes ? RouteState::created : unrouted,
            .literal = literal,
            .deleted = counts && counts->deleted != 0};
  if (index.state() != interest::Index::State::current) return {Path::group, unrouted, literal};
  if (has_routes) {
    // Only the tree can tell which members have not confirmed a message. A root that gets copies
    // only until the table lists all members does not count as needing the tree.
    const bool needs_tree = counts_members || (counts && counts->readers != 0);
    if (const RouteState state = route_state(index, *literal); state != RouteState::direct)
      return {Path::both, state, literal};
    if (!counts || counts_members || !counts->is_bypassed() || !counts->root)
      return {Path::both, RouteState::direct, literal, true, needs_tree};
    return {Path::filters, RouteState::direct, literal, true, needs_tree, counts->root};
  }
  if (counts) return {Path::both, unrouted};
  if (interest::is_inbox(name) || std::ranges::any_of(matches, &interest::Targets::skips_groups))
    return {Path::filters};
  // A provisional filter may match a group that the table still lacks.
  return {std::ranges::any_of(matches, &interest::Targets::active) ? Path::both : Path::group,
          unrouted};
}

}  // namespace canopy::delivery
