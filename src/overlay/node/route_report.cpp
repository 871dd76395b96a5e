#include "overlay/node/route_report.hpp"

#include "overlay/delivery/route_choice.hpp"

namespace canopy::node {

RouteReport::RouteReport(const interest::Index& index, const PeerTable& peers,
                         const wire::GroupName& group, MonoTime now) {
  const interest::Targets* targets = index.find(group, true);
  if (!index.uses_routes()) state_ = RouteState::disabled;
  if (!targets || targets->routes.empty()) return;
  const interest::NameCounts* counts = index.find_name(targets->hash);
  if (counts && counts->created != 0) {
    state_ = RouteState::created;
  } else if (!index.uses_routes()) {
    state_ = RouteState::disabled;
  } else if (targets->routes.size() > delivery::route_peers_max) {
    state_ = RouteState::too_many_members;
  } else {
    state_ = counts && counts->may_bypass_root(now) ? RouteState::direct : RouteState::mixed;
    for (const interest::Entry* route : targets->routes)
      members_.insert(to_key(peers.id(route->owner)));
  }
}

void RouteReport::add_to(Tree& tree) const {
  if (!tree.sole_publisher.empty()) {
    tree.routes = RouteState::sole_publisher;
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
