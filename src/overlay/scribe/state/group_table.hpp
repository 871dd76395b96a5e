// The groups whose trees contain this node, its tree neighbours, and the recent changes to both.
// Not thread-safe.
#pragma once

#include <vector>

#include "base/fifo.hpp"
#include "base/find.hpp"
#include "overlay/scribe/common/access.hpp"
#include "overlay/scribe/common/environment.hpp"
#include "overlay/scribe/common/id_map.hpp"
#include "overlay/scribe/state/group.hpp"
#include "overlay/scribe/state/kept_bodies.hpp"
#include "overlay/scribe/state/last_store.hpp"
#include "overlay/scribe/state/neighbors.hpp"
#include "overlay/scribe/state/plan_hooks.hpp"

namespace canopy::scribe {

class GroupTable {
 public:
  explicit GroupTable(Environment& env)
      : order_room{HistoryRoom(env.config.history_node_bytes_max),
                   Quota(env.config.held_items_max, env.config.held_items_bytes_max)},
        neighbors(env.config),
        kept(env.config.window_budget),
        env_(env) {}

  OrderStream::Room order_room;
  std::size_t inbox_bytes = 0;  // The bytes that all members' inboxes hold back.
  IdMap<Group> groups;
  std::size_t internal_groups = 0;  // How many of `groups` are internal.
  Neighbors neighbors;
  LastStore last;
  LastStore last_direct;  // It has the latest message of each group that came on a direct path.
  KeptBodies kept;
  PlanHooks* plans = nullptr;
  bool overload_stays = false;  // This node has too many children, and has failed to shed any.
  // The groups in which this node has gained or lost a child, a parent or a role. PathCollapse
  // empties the list.
  std::vector<Id> changed_places;

  struct MemberNews {
    Id group;
    PeerRef left;
  };
  Fifo<MemberNews> member_news;  // MemberCounts empties this queue.

  const PeerTable& peers() const { return env_.env.peers(); }

  Group* find(const Id& id) { return find_mapped(groups, id); }
  const Group* find(const Id& id) const { return find_mapped(groups, id); }

  // Returns a copy of the ids, so the caller may erase groups while it iterates.
  template <class Predicate>
  std::vector<Id> groups_where(Predicate matches) const {
    std::vector<Id> ids;
    for (const auto& [id, group] : groups) {
      if (matches(group)) ids.push_back(id);
    }
    return ids;
  }
  std::vector<Id> group_ids() const {
    return groups_where([](const Group&) { return true; });
  }

  // The members in this node's subtree may have changed. If a child that was a member itself has
  // left or failed, `left` names it.
  void members_changed(const Id& id, PeerRef left = {}) {
    if (!env_.config.counts_members) return;
    member_news.push({id, left});
  }

  // The time in which a change of a tree becomes known at its root. Each level delays the report
  // briefly, and a lost report is repeated after two heartbeats.
  Duration settling_time() const { return 4 * env_.answer_time(env_.config.heartbeat_interval); }
  // Marks the subtree's count as unreliable for `span`: its members may be counted twice, or not at
  // all.
  void unsettle(Group& group, const Id& id, Duration span) {
    group.unsettled_until = std::max(group.unsettled_until, env_.now() + span);
    members_changed(id);
  }
  void unsettle(Group& group, const Id& id) { unsettle(group, id, settling_time()); }

  // After a stall, children may have moved and a parent may have evicted this node.
  void unsettle_all() {
    for (auto& [id, group] : groups) unsettle(group, id);
  }

  // Keeps a message as its group's last one. It has come through the tree, or begins here.
  void passed(const wire::Multicast& message) { passed(message, find(message.group)); }
  void passed(const wire::Multicast& message, const Group* group) {
    const bool checked = group != nullptr && group->access && group->access->list;
    last.passed(message, env_.config, env_.now(), env_.counters, checked);
    env_.start_timer(last.settle_at());
  }

  void passed_directly(const wire::Multicast& message) {
    last_direct.passed(message, env_.config, env_.now(), env_.counters);
    env_.start_timer(last_direct.settle_at());
  }
  void keep_last(LastStore& store, wire::LastReply reply) {
    const Group* group = find(reply.group);
    store.take(std::move(reply), env_.config, env_.now(), env_.counters,
               group != nullptr && group->list());
    env_.start_timer(store.settle_at());
  }

  // Whether the child gets the multicast through a relay plan instead of from this node.
  bool plan_carries(PeerRef child, const wire::Multicast& message) const {
    return message.chunks && plans->carries(child, message);
  }
  // Sends a child a message that must keep its place among the group's multicasts.
  void send_in_order(const Group& group, PeerRef child, wire::Message message) {
    if (group.has_plans) plans->send_barriers(wire::lane_of(message), child);
    if (const auto* multicast = get_if<wire::Multicast>(&message))
      neighbors.count_sent(child, *multicast);
    env_.send(child, std::move(message));
  }

  void announce_paths(const Group& group, const Id& id) const {
    if (!group.direct) return;
    for (const Child& child : group.children)
      if (group.may_get(child)) announce_paths(group, id, child.peer);
  }
  void announce_paths(const Group& group, const Id& id, PeerRef child) const {
    env_.send(child,
              wire::DirectCall{
                  .group = id, .step = wire::direct_step::announce, .list = paths_of(group)});
  }
  static wire::PathList paths_of(const Group& group) {
    return group.direct ? group.direct->list : wire::PathList{};
  }

  void place_changed(const Id& id) {
    if (env_.config.path_collapse) changed_places.push_back(id);
  }

  void add_edge(PeerRef peer, Side side, const Edge& edge) {
    neighbors.add(peer, side, edge, env_.now());
    env_.start_timer(neighbors.next_deadline());
  }

 private:
  Environment& env_;
};

}  // namespace canopy::scribe
