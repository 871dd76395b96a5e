#include "node/inspector.hpp"

#include <algorithm>
#include <functional>
#include <utility>

#include <canopy/error.hpp>

namespace canopy::node {
namespace {

constexpr int trace_attempts = 3;

// A peer that is repairing many trees answers late, or drops the answer from a full queue.
void trace_with_retries(pastry::Pastry& ring, const Id& key, Duration time_max,
                        std::function<void(const boost::system::result<wire::Peers>&)> done,
                        int attempt = 1) {
  ring.trace(key, time_max + ring.round_trips().for_operation(),
             [=, &ring, done = std::move(done)](const boost::system::result<wire::Peers>& hops) {
               if (hops.error() != errc::timed_out || attempt == trace_attempts) return done(hops);
               trace_with_retries(ring, key, time_max, done, attempt + 1);
             });
}

}  // namespace

Inspector::Inspector(const OperationContext& node, const Memberships& memberships, wire::Env& env,
                     const Limits& limits)
    : node_(node), memberships_(memberships), env_(env), limits_(limits) {}

void Inspector::ring(std::shared_ptr<Operation<Ring>> done) {
  if (node_.refuse(done, nullptr)) return;
  node_.peer.pastry().walk_ring(
      limits_.walk_time_max + node_.peer.pastry().round_trips().for_operation(),
      [this, done = std::move(done)](const boost::system::result<wire::Peers>& peers) {
        if (!peers) return done->fail(peers.error());
        Ring ring;
        ring.complete = peers->size() < node_.peer.pastry().config().walk_peers_max;
        ring.peers = node_.infos(*peers);
        std::sort(ring.peers.begin(), ring.peers.end(),
                  [](const PeerInfo& a, const PeerInfo& b) { return a.id < b.id; });
        done->complete({}, std::move(ring));
      });
  node_.after_input();
}

void Inspector::route(const Key& key, std::shared_ptr<Operation<Route>> done) {
  if (node_.refuse(done, nullptr)) return;
  trace_with_retries(
      node_.peer.pastry(), to_id(key), limits_.trace_time_max,
      [this, key, done = std::move(done)](const boost::system::result<wire::Peers>& hops) {
        if (!hops) return done->fail(hops.error());
        done->complete({}, Route{key, node_.infos(*hops)});
      });
  node_.after_input();
}

void Inspector::tree(const GroupName& group, const std::string& secret,
                     const std::shared_ptr<Operation<Tree>>& done) {
  const wire::GroupName name = node_.full_name(group);
  if (node_.refuse(done, &name)) return;
  std::erase_if(tree_walks_, [](const auto& walk) { return walk.expired(); });
  if (tree_walks_.size() >= tree_walks_max) return done->fail(errc::limit);
  auto walk = std::make_shared<TreeWalk>(node_.peer.scribe(), env_, name, token_key(secret),
                                         limits_.walk_peers_max, done);
  tree_walks_.push_back(walk);
  trace_with_retries(node_.peer.pastry(), scribe::group_id(name, Id::bits), limits_.trace_time_max,
                     [this, walk, name, done](const boost::system::result<wire::Peers>& hops) {
                       if (!hops) return done->fail(hops.error());
                       walk->start(hops->empty() ? node_.peer.pastry().self() : hops->back(),
                                   {memberships_.interest_index(), env_.peers(), name});
                     });
  node_.after_input();
}

void Inspector::groups(const std::shared_ptr<Operation<std::vector<GroupInfo>>>& done) {
  if (node_.refuse(done, nullptr)) return;
  std::vector<GroupInfo> all;
  for (const Id& id : node_.scribe().groups())
    if (auto view = node_.scribe().view(id)) all.push_back(info_of(*view));
  done->complete({}, std::move(all));
}

GroupInfo Inspector::info_of(const scribe::GroupView& view) const {
  GroupInfo info;
  info.name = to_group_name(view.name);
  info.id = to_key(view.group);
  info.member = view.member;
  info.root = view.root;
  info.attached = view.attached;
  info.mode = view.ordered ? GroupMode::ordered : GroupMode::best_effort;
  if (node_.scribe().is_durable(view.group)) info.mode = GroupMode::durable;
  if (view.parent) info.parent = node_.info(view.parent);
  info.root_path = node_.infos(view.root_path);
  info.children = node_.infos(view.children);
  info.subscriptions = memberships_.subscriptions_of(view.group);
  return info;
}

}  // namespace canopy::node
