// The other part of Tree: keeping what JOINs have built while parents, children
// and this node's own role change.
#include <algorithm>

#include <canopy/error.hpp>

#include "base/rare.hpp"
#include "overlay/scribe/state/membership.hpp"
#include "overlay/scribe/tree/tree.hpp"

namespace canopy::scribe {
namespace {

// An edge whose removal may be deferred. If a later JOIN has renewed it by then, it stays.
struct EdgeOfJoin {
  Id group;
  std::uint32_t nonce = 0;
};

}  // namespace

// --- The path from the root ---

void Tree::on_root_path(PeerRef from, const wire::RootPathUpdate& update) {
  Group* group = table_.find(update.group);
  if (!group) return answer_stray(from, update.group);
  const wire::Peers path_before = group->root_path();
  switch (group->on_root_path(from, nearest(update.root_path), core_.self)) {
    case PathVerdict::ignored:
      if (group->judge(from, core_.now()) == SenderVerdict::stray) answer_stray(from, update.group);
      break;
    case PathVerdict::unchanged: break;
    case PathVerdict::changed: path_changed(*group, update.group, path_before); break;
    case PathVerdict::loop:
      send_leave(from, update.group, group->join_nonce(), wire::LeaveReason::orphaned);
      drop_looped_parent(*group, update.group);
      break;
  }
  table_.neighbors.heard_from_parent(from, core_.now());
}

wire::Peers Tree::nearest(const wire::Peers& path) const {
  const std::size_t kept = std::min<std::size_t>(path.size(), core_.config.root_path_max);
  return {path.end() - static_cast<std::ptrdiff_t>(kept), path.end()};
}

wire::Peers Tree::path_below(const Group& group) const {
  return group.path_below(core_.self, core_.config.root_path_max);
}

Edge Tree::edge_above(const Group& group, const Id& id) const {
  return scribe::edge_above(table_, group, id, group.root_path());
}

// The path may have changed since the children were told one: they are told
// before there is another, since the edges to all of them have the same hash.
void Tree::tell_path_if_changed(Group& group, const Id& id) {
  if (group.told_path_hash != edge_hash(table_, group, path_below(group))) {
    tell_children_path(group, id);
  }
}

void Tree::path_changed(Group& group, const Id& id, const wire::Peers& before) {
  table_.neighbors.change(group.parent(), Side::child_of,
                          scribe::edge_above(table_, group, id, before), edge_above(group, id));
  listener_.path_known(group, id);
  tell_children_path(group, id);
}

void Tree::tell_children_path(Group& group, const Id& id) {
  if (!group.in_tree()) return;
  const wire::Peers path = path_below(group);
  const std::uint64_t before = group.told_path_hash;
  group.told_path_hash = edge_hash(table_, group, path);
  for (const Child& child : group.children) {
    if (!child.acknowledged) continue;
    change_path_hash(group, id, child, before);
    core_.send(child.peer, wire::RootPathUpdate{id, path});
  }
}

void Tree::change_path_hash(const Group& group, const Id& id, const Child& child,
                            std::uint64_t before) {
  const Edge edge = edge_below(group, id, child);
  Edge old = edge;
  old.path_hash = before;
  table_.neighbors.change(child.peer, Side::parent_of, old, edge);
}

void Tree::tell_path(PeerRef child, const Id& id) {
  const Group* group = table_.find(id);
  if (!group || !group->in_tree()) return;
  core_.send(child, wire::RootPathUpdate{id, path_below(*group)});
  if (group->access)
    core_.send(child, wire::AccessUpdate{id, group->list(), group->life(), group->orders.durable});
}

void Tree::forget_parent(Group& group, const Id& id) {
  group.left_parent = group.parent();
  group.left_until = core_.now() + table_.settling_time();
  table_.neighbors.remove(group.parent(), Side::child_of, edge_above(group, id));
}

void Tree::drop_looped_parent(Group& group, const Id& id) {
  rare<"trees: a loop is found">();
  ++core_.counters.loops_found;
  dropped_by_parent(group, id);
  look_elsewhere(id);
}

// --- The access list ---

void Tree::check_membership(const Id& id) {
  const Group* group = table_.find(id);
  if (group && group->is_member() && group->in_tree() && !access_.may_be_member(*group, id)) {
    end_membership(id, errc::denied);
  } else {
    prune(id);  // its children may have been denied
  }
}

void Tree::end_membership(const Id& id, errc reason) {
  tell_end(id, reason);
  table_.place_changed(id);
  prune(id);
}

void Tree::on_denied(const Id& id) {
  Group* group = table_.find(id);
  if (group->is_member()) end_membership(id, errc::denied);
  group = table_.find(id);
  if (!group || group->standing() != Standing::joining) return;
  if (!group->needed()) return prune(id);
  look_for_parent(id, core_.config.join_retry_interval);  // for its children, who need no right
}

// It has forgotten this node already, which is to tell who answers for it.
void Tree::dropped_by_parent(Group& group, const Id& id) {
  say_farewell(group, id);
  const PeerRef parent = group.parent();
  if (parent) forget_parent(group, id);
  group.drop_parent();
  if (parent) group.owe_leave_to(parent);
}

void Tree::take_list(Group& group, const Id& id, const wire::AccessRef& list, std::uint32_t life) {
  const wire::AccessRef known = group.list();
  if (life == group.life() && mark_of(known) == mark_of(list)) return;
  // Nobody takes a list of the same life away, or back to an earlier version: what this
  // node has was lost with all who were to keep it.
  const bool later = life == group.life() && known && (!list || descends(*known, *list));
  if (life < group.life() || later) return listener_.has_newer_list(group, id);
  const Edge above = edge_above(group, id);
  GroupAccess& access = group.ensure_access();
  if (group.orders.durable && group.serves_as_root() && life == group.life() &&
      count_of(group.last_number) != 0) {
    access.former_list = known;
    access.former_until = core_.now() + core_.operation_time(core_.config.request_timeout);
  }
  access.list = list;
  group.access->life = life;
  if (group.is_member() && restricts_joining(list)) {
    const wire::Grant& before = grant_of(known, wire::Right::join);
    if (const TokenKey key = core_.events.rights_changed(id, before, list->join))
      access.proof = core_.access.prove(id, wire::Right::join, key);
  }
  // Anyone can publish while the list is lost, and later members must not be given that message.
  if (list) {
    table_.last.forget_unchecked(id, list->publish);
    table_.last_direct.forget_unchecked(id, list->publish);
  }
  if (group.parent()) {
    table_.neighbors.change(group.parent(), Side::child_of, above, edge_above(group, id));
  }
  const std::uint64_t before = group.told_path_hash;
  group.told_path_hash = edge_hash(table_, group, path_below(group));
  for (const Child& child : group.children) {
    if (!child.acknowledged) continue;
    change_path_hash(group, id, child, before);
    core_.send(child.peer, wire::AccessUpdate{id, list, life});
  }
  access_.doubt_children(group, id);
}

void Tree::set_durable(Group& group, const Id& id, bool durable) {
  const bool becomes_durable = durable && !group.orders.durable;
  group.orders.durable = durable;
  if (!becomes_durable) return;
  for (const Child& child : group.children) {
    if (child.acknowledged)
      core_.send(child.peer, wire::AccessUpdate{id, group.list(), group.life(), true});
  }
}

void Tree::on_access_update(PeerRef from, const wire::AccessUpdate& update) {
  Group* group = table_.find(update.group);
  if (!group || group->judge(from, core_.now()) == SenderVerdict::stray) {
    return answer_stray(from, update.group);
  }
  if (from != group->parent()) return;
  take_list(*group, update.group, update.access, update.life);
  if (update.durable) set_durable(*group, update.group, true);
  check_membership(update.group);
  group = table_.find(update.group);
  if (group) access_.send_claim(*group, update.group);
}

// --- Lost neighbours ---

void Tree::lose_parent(Group& group, const Id& id, Loss loss, Duration spread) {
  ++core_.counters.parents_lost;
  // A new forwarder would not tell the next root where the failed one's order has ended.
  const bool knows_end = loss != Loss::told && group.order && group.root_path().size() == 1 &&
                         is_user_group(*group.name());
  say_farewell(group, id);
  forget_parent(group, id);
  // Whoever counts what it counts may find out last that it is dead, or cut off.
  if (loss != Loss::told) group.left_until += core_.config.child_expiry;
  group.recovery.detached_at = std::min(group.recovery.detached_at, core_.now());
  if (loss == Loss::failed) {
    group.drop_parent();
  } else {
    group.lose_parent();
  }
  const auto range = static_cast<std::uint64_t>(spread.count());
  look_for_parent(id, Duration(range == 0 ? 0 : core_.env.random().below(range)),
                  knows_end ? Way::straight : Way::usual);
}

void Tree::parent_lost(PeerRef peer, Loss loss, Duration spread) {
  if (table_.neighbors.edges_from(peer) == 0) return;
  std::vector<EdgeOfJoin> edges;
  for (const auto& [id, group] : table_.groups) {
    if (group.parent() == peer) edges.push_back({id, group.join_nonce()});
  }
  core_.in_slices(std::move(edges), [this, peer, loss, spread](const EdgeOfJoin& edge) {
    Group* group = table_.find(edge.group);
    if (group && group->parent() == peer && group->join_nonce() == edge.nonce)
      lose_parent(*group, edge.group, loss, spread);
  });
}

void Tree::give_up_parent(const Id& id, PeerRef peer, Loss loss) {
  Group* group = table_.find(id);
  if (group && group->parent() == peer) lose_parent(*group, id, loss, Duration::zero());
}

void Tree::child_lost(PeerRef peer) {
  const auto above = [&](const Group& group) { return group.children.contains(peer); };
  strike_children(table_.groups_where(above), peer);
}

void Tree::strike_children(const std::vector<Id>& groups, PeerRef peer) {
  std::vector<EdgeOfJoin> edges;
  edges.reserve(groups.size());
  for (const Id& id : groups) edges.push_back({id, table_.find(id)->children.find(peer)->nonce});
  core_.in_slices(std::move(edges), [this, peer](const EdgeOfJoin& edge) {
    const Group* group = table_.find(edge.group);
    const Child* child = group ? group->children.find(peer) : nullptr;
    if (child && child->nonce == edge.nonce) strike_child(edge.group, peer, Loss::failed);
  });
}

void Tree::strike_child(const Id& id, PeerRef peer, Loss loss) {
  Group* group = table_.find(id);
  const Child* child = group ? group->children.find(peer) : nullptr;
  if (!child) return;
  ++core_.counters.children_struck;
  if (child->below.itself && loss == Loss::failed) table_.members_changed(id, peer);
  lose_child(*group, id, peer);
  prune(id);
}

void Tree::on_orphaned(PeerRef from, const wire::Orphaned& orphaned) {
  give_up_parent(orphaned.group, from, Loss::told);
}

// --- Changing roles ---

void Tree::release_parent(Group& group, const Id& id) {
  joins_.stop(id);
  if (group.parent()) {
    say_farewell(group, id);
    forget_parent(group, id);
    group.lose_parent();
  }
  note_arrival(group, id);
  plan_farewell(group, id);
}

void Tree::step_down_below(Group& group, const Id& id, PeerRef root) {
  say_farewell(group, id);
  group.step_down();
  group.owe_leave_to(root);
}

void Tree::activated() {
  const auto joining = [](const Group& group) { return group.standing() == Standing::joining; };
  core_.in_slices(table_.groups_where(joining), [this](const Id& id) { retry_join(id); });
}

void Tree::depart() {
  core_.in_slices(table_.group_ids(), [this](const Id& id) {
    if (!table_.find(id)) return;
    Group& group = *table_.find(id);
    joins_.stop(id);
    group.local.end();
    group.keeps_history = false;
    table_.members_changed(id);
    waiters_.complete(core_, id, errc::shutting_down);
    for (const PeerRef peer : group.children.peers()) send_off(group, id, peer);
    prune(id);
  });
}

// Children that are in the tree are served until they have found another
// parent; the others need not wait for this node.
void Tree::send_off(Group& group, const Id& id, PeerRef peer) {
  const Child& child = *group.children.find(peer);
  if (child.acknowledged) {
    core_.send(peer, wire::Orphaned{id});
  } else {
    core_.send(peer, wire::JoinRefused{id, child.nonce, wire::JoinRefusal::loop});
    // A former root is in the tree already while its JOIN waits.
    if (!child.answered_for) lose_child(group, id, peer);
  }
}

void Tree::leave_all() {
  for (const Id& id : table_.group_ids()) {
    Group& group = *table_.find(id);
    group.local.end();  // if depart() has not come to it yet
    waiters_.complete(core_, id, errc::shutting_down);
    for (const PeerRef peer : group.children.peers()) lose_child(group, id, peer);
    if (group.root_role()) group.step_down();
    prune(id);
  }
}

}  // namespace canopy::scribe
