#include "node/route_report.hpp"

#include "overlay/delivery/path_choice.hpp"

namespace canopy::node {

RouteReport::RouteReport(const interest::Index& index, const PeerTable& peers,
                         const wire::GroupName& group) {
  interest::Matches matches;
  index.match(group.creator, group.name, matches);
  const delivery::Way way = delivery::choose_path(index, group.creator, group.name, matches, false);
  // A group that has a tree is about to enter the table.
  state_ = way.skips_group() ? RouteState::none : way.reason;
  if (!way.routed) return;
  for (const interest::Entry* route : way.literal->routes)
    members_.insert(to_key(peers.id(route->owner)));
}

void RouteReport::add_to(Tree& tree) const {
  // The root has said that publishers have direct paths.
  if (tree.routes != RouteState::unknown) {
    std::uint64_t latest = 0;
    for (TreeNode& node : tree.nodes) {
      node.routed = node.member;
      latest = std::max(latest, node.messages);
    }
    // Programs read the group's count at its root, which sees none of these messages.
    for (TreeNode& node : tree.nodes)
      if (node.answered && !node.member) node.messages = latest;
    return;
  }
  tree.routes = tree.mode == GroupMode::best_effort ? state_ : RouteState::created;
  for (TreeNode& node : tree.nodes) node.routed = members_.contains(node.peer.id);
}

}  // namespace canopy::node
