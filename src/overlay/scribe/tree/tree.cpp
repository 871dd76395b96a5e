#include "overlay/scribe/tree/tree.hpp"

#include <algorithm>
#include <memory>
#include <utility>

#include <canopy/error.hpp>

#include "base/assert.hpp"
#include "base/error_cause.hpp"
#include "base/rare.hpp"
#include "overlay/scribe/common/group_name.hpp"
#include "overlay/scribe/common/planted_bug.hpp"
#include "overlay/scribe/flow/loss_reports.hpp"
#include "overlay/scribe/members/tracking.hpp"
#include "overlay/scribe/state/membership.hpp"
#include "overlay/scribe/tree/load_rule.hpp"

namespace canopy::scribe {

namespace {

constexpr Duration detour_delay = std::chrono::milliseconds(50);
constexpr std::uint8_t room_refusals_max = 5;
constexpr std::uint8_t unknown_refusals_max = 30;
// How far down a tree nodes that have to relieve themselves may push others.
constexpr std::size_t direct_join_depth_max = 32;

// Where a join creates no group, one side of a partition refuses the members of those that it does
// not know.
bool may_be_out_of_reach(const Group& group, const wire::JoinRefused& refusal,
                         const Config& config) {
  return refusal.reason == wire::JoinRefusal::no_such_group && config.creators &&
         config.maintenance && group.been_in_tree() && refusal.last == wire::Position{};
}

boost::system::error_code error_of(wire::JoinRefusal reason, const Config& config) {
  switch (reason) {
    case wire::JoinRefusal::name_conflict: return errc::name_conflict;
    case wire::JoinRefusal::denied: return errc::denied;
    case wire::JoinRefusal::limit: return no_room_for_group();
    case wire::JoinRefusal::no_such_group:
      // Unless creation is restricted, a join creates every group that has not been deleted.
      return explained(errc::no_such_group,
                       config.creators ? ErrorCause::none : ErrorCause::deleted);
    case wire::JoinRefusal::loop: break;
  }
  return errc::protocol;
}

}  // namespace

boost::system::error_code no_room_for_group() {
  return explained(errc::limit, ErrorCause::table_full,
                   "a peer of the group's tree is full: raise --limit-groups and "
                   "--limit-child-entries where `canopy doctor` reports it");
}

// --- The node's own membership ---

void Tree::join(const wire::GroupName& name, const TokenKey& key, Completion done) {
  const auto fail_with = [&](boost::system::error_code error) {
    core_.upcalls.call([done = std::move(done), error] { done(error); });
  };
  if (core_.departing) return fail_with(errc::shutting_down);
  if (!valid_name(name)) return fail_with(errc::bad_name);
  const Id id = group_id(name, core_.pastry.config().id_bits);
  Group* group = table_.find(id);
  if (group && *group->name() != name) return fail_with(errc::name_conflict);
  const bool fresh = !group;
  if (!group) group = enter(id, name);
  if (!group) return fail_with(no_room_for_group());
  const wire::ProofRef proof =
      key ? core_.access.prove(id, wire::Right::join, key) : group->proof();
  if (group->in_tree() && !access_.may_be_member(*group, id, proof)) return fail_with(errc::denied);
  if (proof || group->access) group->ensure_access().proof = proof;
  if (!group->is_member()) {
    listener_.membership_begins(*group, id);
    group->local.begin(group->in_tree());
    // A carrier does not know whose messages it has. Passing over a member loses none, because
    // channels and direct paths then send directly, and wait if their subscribers want that.
    group->local.drops = core_.has_had_dropping_subscribers && is_carrier(*group->name());
  }
  table_.members_changed(id);
  waiters_.add(id, std::move(done));
  if (group->in_tree()) {
    access_.send_claim(*group, id);
    return complete_joins(id);
  }
  waiters_.start_timeout(core_, id);
  if (fresh) look_for_parent(id, Duration::zero());
}

void Tree::give_up_join(const Id& id) {
  Group* group = table_.find(id);
  CANOPY_ASSERT(group && group->is_member());
  group->local.end();
  table_.members_changed(id);
  waiters_.complete(core_, id,
                    group->refused_for_want_of_room > 0 ? no_room_for_group() : errc::timed_out);
  prune(id);
}

void Tree::leave(const Id& id) {
  Group* group = table_.find(id);
  if (!group || !group->is_member()) return;
  group->local.end();
  table_.place_changed(id);
  table_.members_changed(id);
  waiters_.complete(core_, id, errc::cancelled);
  access_.send_claim(*group, id);
  prune(id, true);
}

void Tree::complete_joins(const Id& id) {
  const Group& group = *table_.find(id);
  if (group.in_tree() && waiters_.contains(id) && listener_.admits_join(group, id))
    waiters_.complete(core_, id, {});
}

Group* Tree::enter(const Id& id, const wire::GroupName& name) {
  if (Group* known = table_.find(id)) return known;
  if (table_.groups.size() >= core_.config.groups_max) listener_.table_is_full();
  if (table_.groups.size() >= core_.config.groups_max) {
    ++core_.counters.groups_refused;
    ++core_.counters.limits_met;
    return nullptr;
  }
  const auto entry = table_.groups.try_emplace(id, std::make_shared<const wire::GroupName>(name));
  if (is_internal(name)) ++table_.internal_groups;
  return &entry.first->second;
}

// --- JOINs of others ---

Tree::Outcome Tree::on_join(const wire::GroupJoin& join, bool may_pass_on) {
  const auto decline = [&](wire::JoinRefusal reason) {
    if (may_pass_on) return Outcome::pass_on;
    refuse(join, reason);
    return Outcome::handled;
  };
  Group* group = table_.find(join.group);
  const bool fresh = !group;
  if (!group) group = enter(join.group, join.name);
  if (!group) return decline(wire::JoinRefusal::limit);
  if (*group->name() != join.name) {
    // Which of the two is right, only the root knows; who is in its tree does.
    may_pass_on = may_pass_on && !group->in_tree();
    return decline(wire::JoinRefusal::name_conflict);
  }
  if (group->on_root_path(join.child)) {
    ++core_.counters.loops_refused;
    return decline(wire::JoinRefusal::loop);
  }
  if (group->children.size() >= core_.config.children_max &&
      !group->children.contains(join.child)) {
    ++core_.counters.limits_met;
    return decline(wire::JoinRefusal::limit);
  }
  if (access_.has_too_many_entries(*group, join.child)) {
    ++core_.counters.child_limits_met;
    const Outcome outcome = decline(wire::JoinRefusal::limit);
    if (fresh) prune(join.group);
    return outcome;
  }
  Child& child = group->children.adopt(join.child, join.nonce, core_.now());
  access_.note_claim(*group, child, join);
  listener_.child_joins(*group, join);
  if (group->in_tree()) {
    if (access_.admit(*group, join.group, join.child)) acknowledge(*group, join.group, child);
  } else if (child.acknowledged) {
    forget_acknowledgement(*group, join.group, child);  // it asks again: answered when settled
  }
  if (fresh) look_for_parent(join.group, Duration::zero());
  return Outcome::handled;
}

void Tree::on_direct_join(PeerRef from, const wire::GroupJoin& join) {
  ++core_.counters.joins_received;
  if (from != join.child || !names(join.name, join.group, core_.pastry.config().id_bits)) {
    ++core_.counters.malformed;
    return;
  }
  const Group* group = table_.find(join.group);
  if (core_.departing || !core_.pastry.active() || !group || !group->in_tree()) {
    return refuse(join, wire::JoinRefusal::loop);
  }
  if (!has_room_for(join, *group)) return refuse(join, wire::JoinRefusal::limit);
  on_join(join, false);
}

// Below its limit, or much better off than whom it relieves; one that is merely
// full may have somebody below that has room, unless it has tried.
bool Tree::has_room_for(const wire::GroupJoin& join, const Group& group) const {
  if (group.children.contains(join.child)) return true;
  if (group.root_path().size() >= direct_join_depth_max) return false;
  const std::size_t entries = table_.neighbors.children_entries();
  const std::size_t allowed = core_.config.children_entries_max;
  return relieves(entries, join.entries, allowed) ||
         (entries == allowed && entries < join.entries && !table_.overload_stays);
}

void Tree::acknowledge(Group& group, const Id& id, Child& child) {
  if (!child.acknowledged) {
    tell_path_if_changed(group, id);
    table_.add_edge(child.peer, Side::parent_of, edge_below(group, id, child));
    child.acknowledged = child.answered_for = 1;
    table_.place_changed(id);
  }
  tracking_.child_taken(group, child.peer);
  table_.members_changed(id);
  core_.send(
      child.peer,
      wire::JoinAck{id, child.nonce, path_below(group), group.position(), group.tracked,
                    group.list(), to_wire(child.below), table_.last.newest(id), group.life(),
                    LossReports::state(group), group.orders.durable, GroupTable::paths_of(group)});
  if (child.below.watched && group.shown.known) core_.send(child.peer, presence_of(group, id));
  listener_.child_acknowledged(group, id, child.peer);
}

void Tree::forget_acknowledgement(const Group& group, const Id& id, Child& child) {
  child.acknowledged = 0;
  table_.neighbors.remove(child.peer, Side::parent_of, edge_below(group, id, child));
}

void Tree::remove_child(Group& group, const Id& id, PeerRef peer) {
  Child* child = group.children.find(peer);
  if (child && child->acknowledged) forget_acknowledgement(group, id, *child);
  // Who was below it turns up elsewhere, or has done so.
  if (child && (!child->below.complete || child->below.members > child->below.itself)) {
    table_.unsettle(group, id);
  }
  group.children.remove(peer);
  if (group.access) group.access->proofs.erase(peer);
  table_.place_changed(id);
  table_.members_changed(id);
  listener_.child_removed(group, peer);
}

// It may still be there, and count on this node.
void Tree::lose_child(Group& group, const Id& id, PeerRef peer) {
  const Child* child = group.children.find(peer);
  const bool answered_for = child && child->answered_for;
  const bool is_leaf =
      child && child->below.complete && child->below.members == child->below.itself;
  remove_child(group, id, peer);
  if (answered_for) tracking_.child_lost(group, id, peer, is_leaf);
}

void Tree::refuse(const wire::GroupJoin& join, wire::JoinRefusal reason) {
  ++core_.counters.joins_refused;
  core_.send(join.child,
             wire::JoinRefused{join.group, join.nonce, reason, {}, !table_.find(join.group)});
}

// Below a parent, or as the root. Who has it for a child from before counts it still.
void Tree::note_arrival(Group& group, const Id& id) {
  if (const PeerRef left = std::exchange(group.left_parent, {}); !left || left == group.parent()) {
    return;
  }
  table_.unsettle(group, id, std::max(group.left_until - core_.now(), table_.settling_time()));
}

void Tree::adopt_old_root(const Id& id, PeerRef peer) {
  Group* group = table_.find(id);
  CANOPY_ASSERT(group);
  if (group->lost) group->lost->root_settled();
  if (group->children.contains(peer)) return;
  // An edge from the start, so that heartbeats find out if its JOIN never comes.
  tell_path_if_changed(*group, id);
  Child& child = group->children.adopt(peer, 0, core_.now());
  table_.add_edge(peer, Side::parent_of, edge_below(*group, id, child));
  child.acknowledged = child.answered_for = child.cleared = 1;
  child.claim = static_cast<std::uint32_t>(wire::Claim::carries);  // until its JOIN says more
  tracking_.child_taken(*group, peer);
}

// --- Looking for a parent ---

void Tree::look_for_parent(const Id& id, Duration delay, Way way) {
  Group* group = table_.find(id);
  CANOPY_ASSERT(group);
  group->begin_join(joins_.next_nonce(), way);
  if (delay == Duration::zero() || !joins_.schedule(core_, id, core_.now() + delay)) send_join(id);
}

// Not by others who would have to join first: where all ways to the root are by one that
// is below this node, all of them would find it before the root.
void Tree::look_elsewhere(const Id& id) {
  look_for_parent(id, core_.env.random().jittered(detour_delay, 0.5), Way::straight);
}

void Tree::send_join(const Id& id) {
  Group* group = table_.find(id);
  CANOPY_ASSERT(group && group->standing() == Standing::joining);
  if (core_.departing) return;
  if (waiters_.has_timeout(id) && listener_.awaits_majority()) waiters_.extend_timeout(core_, id);
  const bool root = core_.pastry.active() && core_.pastry.is_root(id);
  if (root && core_.pastry.may_act(id)) {
    joins_.stop(id);
    listener_.reached_root(id);
    return;
  }
  // If this node is the closest but may not act yet, the former root may still be acting. The next
  // attempt checks again. If this node is not active yet, activated() makes that attempt.
  joins_.send(core_, access_, *group, id, root);
}

void Tree::retry_join(const Id& id) {
  const Group* group = table_.find(id);
  if (group && group->standing() == Standing::joining) send_join(id);
}

void Tree::send_waiting_joins() {
  if (!joins_.window().has_waiting()) return;
  for (const Id& id : joins_.take_ready(core_.now())) retry_join(id);
  core_.wake_at(joins_.window().next_deadline());
}

void Tree::ask_candidate(const Id& id, PeerRef candidate, std::uint32_t entries) {
  Group* group = table_.find(id);
  CANOPY_ASSERT(group);
  if (group->untold_parent() == candidate) {
    rare<"trees: back to a parent that is owed a Leave">();
    // The Leave that it is owed would undo this JOIN.
    farewells_.cancel(id);
    group->take_untold_parent();
  }
  group->ask(candidate, joins_.next_nonce());
  ++core_.counters.joins_sent;
  core_.send(candidate, access_.make_join(*group, id, joins_.last_nonce(), entries));
}

// For a candidate that has taken this node; the parent may be lost already.
void Tree::part_with_parent(Group& group, const Id& id, std::uint32_t nonce) {
  ++core_.counters.relocations;
  if (group.parent()) {
    say_farewell(group, id);
    forget_parent(group, id);
    group.lose_parent();
  }
  group.begin_join(nonce);
}

void Tree::on_join_ack(PeerRef from, const wire::JoinAck& ack) {
  const Id& id = ack.group;
  Group* group = table_.find(id);
  if (!group) return send_leave(from, id, ack.nonce, wire::LeaveReason::gone);
  const wire::Peers path = nearest(ack.root_path);
  const wire::Peers path_before = group->root_path();
  if (group->asked(from, ack.nonce)) {
    group->forget_candidate();
    const bool loop = std::ranges::find(path, core_.self) != path.end();
    if (!loop && from != group->parent()) part_with_parent(*group, id, ack.nonce);
  }
  const bool had_parent = group->parent() == from;
  if (had_parent) set_told(table_, *group, id, to_tally(ack.counted));
  switch (group->on_join_ack(from, ack.nonce, path, core_.self)) {
    case AckVerdict::attached: {
      joins_.stop(id);
      group->told = to_tally(ack.counted);
      table_.add_edge(from, Side::child_of, edge_above(*group, id));
      group->answered_from = ack.position ? ack.position : ack.tracked;
      group->tracked = std::max(group->tracked, ack.tracked);
      note_arrival(*group, id);
      if (group->untold_parent() == from) group->take_untold_parent();
      plan_farewell(*group, id);
      refuse_pending_ancestors(*group, id);
      take_list(*group, id, ack.access, ack.life);
      set_durable(*group, id, ack.durable);
      group->attached_number = ack.stream.latest;
      listener_.attached(*group, ack);
      settled(id, group->root_path() != path_before);
      table_.place_changed(id);
      prune(id);  // the refused may have been all that it was in the tree for
      break;
    }
    case AckVerdict::path_changed: path_changed(*group, id, path_before); [[fallthrough]];
    case AckVerdict::unchanged:
      take_list(*group, id, ack.access, ack.life);
      table_.members_changed(id);
      check_membership(id);
      break;
    case AckVerdict::surplus:
      rare<"trees: a second parent">();
      // The successor answers an old JOIN, and must keep this node as its child.
      if (group->standing() == Standing::handing_over) break;
      // The former parent goes on sending until this node has another.
      if (group->in_tree() || from != group->untold_parent()) send_leave(from, id, ack.nonce);
      break;
    case AckVerdict::loop:  // from one that does not keep the protocol
      send_leave(from, id, ack.nonce,
                 had_parent ? wire::LeaveReason::orphaned : wire::LeaveReason::gone);
      drop_looped_parent(*group, id);
      break;
  }
  table_.neighbors.heard_from_parent(from, core_.now());
}

// A child that waits for its JoinAck while it is an ancestor already has found
// its parent elsewhere; this node would close a ring with it.
void Tree::refuse_pending_ancestors(Group& group, const Id& id) {
  for (const PeerRef ancestor : group.root_path()) {
    const Child* child = group.children.find(ancestor);
    if (!child || child->acknowledged) continue;
    rare<"trees: a child that waits turns out to be an ancestor">();
    ++core_.counters.loops_refused;
    core_.send(ancestor, wire::JoinRefused{id, child->nonce, wire::JoinRefusal::loop});
    lose_child(group, id, ancestor);
  }
}

void Tree::settled(const Id& id, bool path_changed) {
  Group* group = table_.find(id);
  CANOPY_ASSERT(group && group->in_tree());
  table_.members_changed(id);
  group->refused_as_unknown = 0;
  listener_.path_known(*group, id);
  if (path_changed) tell_children_path(*group, id);
  for (const PeerRef peer : group->children.peers()) {
    Child& child = *group->children.find(peer);
    if (child.acknowledged || child.nonce == 0) continue;
    if (access_.admit(*group, id, peer)) acknowledge(*group, id, child);
  }
  if (!group->is_member()) return;
  // A message that was on its way to an earlier membership may have opened a hole since.
  if (group->local.enter()) listener_.membership_begins(*group, id);
  if (access_.may_be_member(*group, id)) {
    access_.send_claim(*group, id);  // its JOIN may have been sent before it was a member
    complete_joins(id);
  } else {
    end_membership(id, errc::denied);
  }
}

void Tree::on_join_refused(PeerRef from, const wire::JoinRefused& refusal) {
  Group* group = table_.find(refusal.group);
  if (!group) return;
  const bool final = refusal.reason == wire::JoinRefusal::denied ||
                     refusal.reason == wire::JoinRefusal::no_such_group;
  const bool from_parent = group->parent() == from;
  if (final && from_parent) {
    dropped_by_parent(*group, refusal.group);
    // Its word to the parent may have got lost: the answer to a JOIN is final.
    if (refusal.reason == wire::JoinRefusal::denied && group->is_member() &&
        access_.may_be_member(*group, refusal.group)) {
      return look_for_parent(refusal.group, Duration::zero());
    }
  } else if (group->standing() != Standing::joining || refusal.nonce != group->join_nonce()) {
    return;
  } else if (may_be_out_of_reach(*group, refusal, core_.config) &&
             ++group->refused_as_unknown <= unknown_refusals_max) {
    return look_for_parent(refusal.group, core_.config.outage_max() / unknown_refusals_max);
  }
  switch (refusal.reason) {
    case wire::JoinRefusal::name_conflict:
    case wire::JoinRefusal::no_such_group:
      from_parent || refusal.last != wire::Position{} ? dissolve(refusal)
                                                      : fail(refusal.group, refusal.reason);
      break;
    case wire::JoinRefusal::denied: on_denied(refusal.group); break;
    case wire::JoinRefusal::loop: look_elsewhere(refusal.group); break;
    case wire::JoinRefusal::limit:
      // No detour helps if the root has no room for the group itself.
      if (refusal.cut_off) group->refused_for_want_of_room = room_refusals_max;
      look_for_room(*group, refusal.group);
      break;
  }
}

// Somebody else may have room, and is asked at once. After several that have none,
// whoever waits for it is told; else the JOIN is sent again in a while.
void Tree::look_for_room(Group& group, const Id& id) {
  if (group.refused_for_want_of_room < room_refusals_max) ++group.refused_for_want_of_room;
  if (group.refused_for_want_of_room < room_refusals_max) {
    if (joins_.schedule(core_, id, core_.due_after(detour_delay, 0.5))) group.take_detour();
    return;
  }
  for (const PeerRef peer : group.children.peers()) {
    const Child& child = *group.children.find(peer);
    if (child.answered_for) continue;
    core_.send(peer, wire::JoinRefused{id, child.nonce, wire::JoinRefusal::limit});
    remove_child(group, id, peer);
  }
  if (waiters_.has_timeout(id)) {
    give_up_join(id);
  } else {
    prune(id);
  }
}

void Tree::fail(const Id& id, wire::JoinRefusal reason) {
  const Group* group = table_.find(id);
  CANOPY_ASSERT(group);
  wire::JoinRefused refusal{id, 0, reason};
  if (group->serves_as_root()) {
    refusal.last = group->order ? group->position() : wire::Position{0, group->last_number};
  } else {
    refusal.cut_off = group->been_in_tree() || reason == wire::JoinRefusal::limit;
  }
  dissolve(refusal);
}

void Tree::dissolve(wire::JoinRefused refusal) {
  const Id id = refusal.group;
  const wire::JoinRefusal reason = refusal.reason;
  Group* group = table_.find(id);
  for (const PeerRef peer : group->children.peers()) {
    const Child& child = *group->children.find(peer);
    if (child.acknowledged && reason != wire::JoinRefusal::no_such_group) {
      core_.send(peer, wire::Orphaned{id});
    } else {
      refusal.nonce = child.nonce;
      core_.send(peer, refusal);
    }
    remove_child(*group, id, peer);
  }
  if (reason == wire::JoinRefusal::no_such_group && group->is_member() && !waiters_.contains(id))
    listener_.stream_ends(*group, refusal);
  tell_end(id, error_of(reason, core_.config));
  if (group->root_role()) group->step_down();
  group->keeps_history = false;
  prune(id);
}

// The membership is over: whoever has it, or waits for it, learns why.
void Tree::tell_end(const Id& id, boost::system::error_code error) {
  Group* group = table_.find(id);
  const bool told_by_join = waiters_.contains(id);
  waiters_.complete(core_, id, error);
  if (group->is_member() && !told_by_join) {
    core_.upcalls.call([&events = core_.events, id, error] { events.detached(id, error); });
  }
  group->local.end();
  table_.members_changed(id);
}

// --- Leaving ---

void Tree::send_leave(PeerRef to, const Id& id, std::uint32_t nonce, wire::LeaveReason reason) {
  ++core_.counters.leaves_sent;
  wire::Leave leave{id, nonce, reason, {}, {}};
  const Group* group = table_.find(id);
  if (reason == wire::LeaveReason::moved) {
    leave.since = group->answered_from;
  } else if (reason == wire::LeaveReason::gone && group && group->lost) {
    leave.lost = group->lost->legacy(core_.now());
  }
  core_.send(to, std::move(leave));
}

// To a peer that is not the parent, or not any more.
void Tree::send_leave(PeerRef to, const Id& id, std::uint32_t nonce) {
  const Group* group = table_.find(id);
  wire::LeaveReason reason = wire::LeaveReason::gone;
  if (!group) {
    // If its Leave got lost, so did the word of those that it could not reach.
    reason = wire::LeaveReason::orphaned;
  } else if (group->needed() && group->in_tree()) {
    reason = wire::LeaveReason::moved;
  } else if (group->needed() && group->untold_parent() == to) {
    reason = wire::LeaveReason::orphaned;
  }
  send_leave(to, id, nonce, reason);
}

void Tree::plan_farewell(Group& group, const Id& id) {
  const bool can_wait = farewells_.plan(core_, group, id);
  if (!can_wait) say_farewell(group, id);
}

void Tree::say_farewell(Group& group, const Id& id) {
  farewells_.cancel(id);
  const PeerRef former = group.untold_parent();
  if (!former) return;
  send_leave(former, id, joins_.last_nonce());
  table_.unsettle(group, id);
  // Else it is told once more, by whom this node is answered for.
  if (group.in_tree() || !group.needed()) group.take_untold_parent();
}

void Tree::prune(const Id& id, bool after_leave) {
  Group* group = table_.find(id);
  if (group && group->serves_as_root() && !group->is_member() && group->children.empty())
    listener_.root_is_empty(id, after_leave);
  if (!group || group->needed()) return;
  joins_.stop(id);
  access_.forget(id);
  if (group->parent()) {
    listener_.leaves_parent(id);
    forget_parent(*group, id);
    send_leave(group->parent(), id, group->join_nonce(), wire::LeaveReason::gone);
  }
  say_farewell(*group, id);
  table_.members_changed(id);
  table_.last.forget(id);
  table_.last_direct.forget(id);
  tracking_.leaves_tree(*group, id);
  if (is_internal(*group->name())) --table_.internal_groups;
  table_.groups.erase(id);
}

void Tree::on_leave(PeerRef from, const wire::Leave& leave) {
  Group* group = table_.find(leave.group);
  if (!group) return;
  const Child* child = group->children.find(from);
  if (!child) {
    const bool lost = group->lost && group->lost->contains(from, core_.now());
    if (lost) tracking_.child_left(*group, from, leave);
    if (lost) table_.unsettle(*group, leave.group);
    return;
  }
  if (earlier(leave.nonce, child->nonce)) return;
  const bool answered_for = child->answered_for;
  const bool member_left = child->below.itself && leave.reason == wire::LeaveReason::gone;
  remove_child(*group, leave.group, from);
  if (member_left) table_.members_changed(leave.group, from);
  if (leave.reason != wire::LeaveReason::gone) {
    table_.unsettle(*group, leave.group);
  }
  if (answered_for) tracking_.child_left(*group, from, leave);
  if (planted_bug != PlantedBug::leave_not_pruned)
    prune(leave.group, leave.reason == wire::LeaveReason::gone);
}

void Tree::answer_stray(PeerRef from, const Id& id) {
  const MonoTime now = core_.now();
  if (strays_.was_just_answered(from, id, now)) return;
  strays_.note_answer(from, id, now);
  disclaim(from, id);
}

void Tree::disclaim(PeerRef from, const Id& id) {
  // While this node looks for a parent, one more that serves it does no harm.
  // To one that it has just parted with, it says goodbye in its own time.
  const Group* group = table_.find(id);
  const bool farewell_planned =
      group && group->untold_parent() == from && farewells_.is_planned(id);
  if (farewell_planned || (group && group->standing() == Standing::joining)) return;
  // The successor takes this node for its child before its confirmation arrives.
  if (group && group->standing() == Standing::handing_over) return;
  // Two roots: this one's tree is not below the other's yet.
  if (group && group->serves_as_root()) {
    return send_leave(from, id, joins_.last_nonce(), wire::LeaveReason::orphaned);
  }
  send_leave(from, id, joins_.last_nonce());
}

void Tree::tick() {
  for (const Id& id : waiters_.take_timed_out(core_.now())) give_up_join(id);
  for (const Id& id : farewells_.take_due(core_.now())) {
    Group& group = *table_.find(id);
    const bool postponed = farewells_.postpone_if_behind(core_, group, id);
    if (!postponed) say_farewell(group, id);
  }
  for (const Id& id : access_.take_due()) {
    if (access_.deny_silent_children(id)) prune(id);
  }
  for (const Id& id : joins_.take_due(core_.now())) retry_join(id);
}

}  // namespace canopy::scribe
