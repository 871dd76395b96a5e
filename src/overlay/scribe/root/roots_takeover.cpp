// The part of Roots that makes this node a group's root when nobody hands the group over.
//
// When a root dies, the peer that is now closest to the group's id goes through the steps below,
// which are also the sections of this file. A new group goes through steps 2 to 5.
//
// 1. Pastry evicts the root. Its replicas become RootRole::rootless. Meanwhile its children, the
//    orphans, route new JOINs to the group's id (tree/tree.hpp).
// 2. A search starts when a JOIN or another routed message arrives, or when a review finds that
//    this node has inherited the id. Messages wait for the search.
// 3. The other holders of the state answer (root_search.hpp). If one of them is a root after all,
//    it hands the group over, or the waiting messages go to it.
// 4. The search ends, unless the state is older than the record of its name (roots_definitions.cpp)
//    or an ordered group has to wait (roots_isolation.cpp). This node merges the states that it has
//    found. If all are lost, it rebuilds the state from its part of the tree.
// 5. This node serves the group as RootRole::root. It begins a new epoch, sends the state to the
//    new holders, and then answers the waiting messages. Nobody knows where the dead root's
//    messages ended, so an ordered group continues from the furthest member, and a best-effort
//    group holds publishes until the orphans have had time to rejoin.
#include <algorithm>
#include <utility>
#include <vector>

#include "base/assert.hpp"
#include "base/rare.hpp"
#include "overlay/scribe/common/access.hpp"
#include "overlay/scribe/common/group_name.hpp"
#include "overlay/scribe/common/housekeeping.hpp"
#include "overlay/scribe/flow/loss_reports.hpp"
#include "overlay/scribe/members/tracking.hpp"
#include "overlay/scribe/root/roots.hpp"
#include "overlay/scribe/state/sequencer.hpp"
#include "overlay/scribe/tree/tree.hpp"

namespace canopy::scribe {

namespace {

// Since when a group that is founded now is known to have had no root. A subscriber that resumes
// compares its own age with that, so the margin absorbs delays in transit and differences of
// clocks.
MonoTime unused_since(Environment& core) {
  if (core.events.ring_standing().rights_may_be_stale()) return core.now();
  const Duration margin = 5 * core.config.heartbeat_interval;
  return std::max(core.ring_changes.quiet_since(), core.now() - margin);
}

PeerRef last_known_root(const Group* group) {
  return group && !group->root_path().empty() ? group->root_path().front() : PeerRef{};
}

// Whether the ring admits only created groups, and nothing shows that this one has ever existed.
bool must_be_created_first(Environment& core, const Group& group) {
  const wire::GroupName& name = *group.name();
  return core.config.creators && !group.list() && !group.been_in_tree() && !is_internal(name) &&
         !is_reply_name(name.name) && !core.events.is_log_subject(name);
}

}  // namespace

// --- 1. The root fails ---

void Roots::unreachable(PeerRef peer) {
  if (core_.pastry.leaf_set().contains(peer)) failures().orphans.link_broke(peer, core_.now());
}

// Pastry calls this before peer_failed().
void Roots::leaf_failed(PeerRef peer) {
  majority_.leaf_failed(peer);
  failures().isolation.leaf_evicted(core_.now());
  // A neighbour this close may have held the same groups as this node.
  const Id& id = core_.env.peers().id(peer);
  if (states_.among_closest(id, core_.config.root_replicas + 1)) search_.suspect_lost_states();
  std::vector<Id> groups;
  for (const auto& [group, record] : registry_.records())
    if (record.root == peer || record.former_root == peer) groups.push_back(group);
  failures().roots.add(peer, std::move(groups), core_.now());
}

void Roots::peer_failed(PeerRef peer) {
  majority_.peer_failed(peer);
  OrphanWait& orphans = failures().orphans;
  const Duration wait = orphans.peer_failed(peer, core_.now(), core_.config.heartbeat_interval);
  if (core_.config.maintenance) orphans.extend_to(core_.now() + core_.answer_time(wait));
  states_.forget_peer(peer);
  lose_successor(peer);
  registry_.root_gone(peer);
  for (const Id& id : search_.peer_failed(peer)) continue_search(id);
  ring_changed();
}

// --- 2. A search starts ---

void Roots::become_root_of(const Id& id) {
  Group* group = table_.find(id);
  CANOPY_ASSERT(group && !group->root_role());
  tree_.release_parent(*group, id);
  const PeerRef lost_root = last_known_root(group);
  group->become_searching();
  start_search(id, lost_root);
}

void Roots::prepare_for_join(const Id& id) {
  const Group* group = table_.find(id);
  if (group && !group->root_role()) become_root_of(id);
}

bool Roots::serve_or_hold(const Id& id, const wire::RoutedBody& body) {
  meet_stranger(body);
  const Group* group = table_.find(id);
  if (group && group->serves_as_root()) return true;
  hold(id, body);
  return false;
}

// Gives a group a new root even if no message arrives for it. `inherits` says that this node is the
// closest to the id, and that Pastry lets it act for that key.
void Roots::review_replica(const Id& id, RootRecord& record, bool inherits) {
  if (inherits) {
    const bool is_idle_tombstone =
        record.state.deleted() && !record.offer_pending && !table_.find(id);
    if (is_idle_tombstone) return;
    const bool order_must_wait = is_user_ordered(record.state) &&
                                 (is_cut_off() || is_rejoining(false) || majority_.is_lost());
    if (!order_must_wait) start_search(id);
  } else if (record.is_rootless() && !is_persistent(record.state) &&
             !states_.among_closest(id, core_.config.root_replicas)) {
    // The next root asks only the holders, and this node is no longer one of them.
    states_.offer_again(record);
  }
}

void Roots::hold(const Id& id, const wire::RoutedBody& body) {
  const bool is_held = search_.hold(id, body);
  if (is_held) start_search(id);
}

void Roots::start_search(const Id& id, PeerRef lost_root) {
  const bool is_under_way = search_.start(id, lost_root);
  if (!is_under_way) finish_search(id);
}

// --- 3. The holders answer ---

void Roots::continue_search(const Id& id) {
  if (!search_.contains(id)) return;
  const bool is_under_way = search_.go_on(id, registry_.find(id));
  if (!is_under_way) finish_search(id);
}

void Roots::on_state_reply(PeerRef from, const wire::RootStateReply& reply) {
  const Id& id = reply.group;
  if (id == Id{}) {
    failures().roots.note_alive(from);
    if (reply.nonce == resend_probe_nonce)
      failures().resenders.on_reply(from, reply.catching_up, core_.now());
  }
  const Search* search = search_.on_reply(from, reply);
  if (!search) return;
  const PeerTable& peers = core_.env.peers();
  if (reply.root && closer_to(id, peers.id(from), peers.id(core_.self))) {
    on_closer_root(id, from);
    return;
  }
  const wire::GroupState* state = reply.states.empty() ? nullptr : &reply.states.front();
  // The root of a deleted group steps down as soon as it has the record of the name.
  const bool has_root = reply.root && !(state && is_obsolete(*state));
  if (state && (state->group != id || !valid(*state) || state->deleted())) state = nullptr;
  // The reply says where the old root stopped, so members need not be told of a gap.
  if (state && reply.handover && !was_taken(from, *state)) {
    take_over(from, *state);
    return;
  }
  // A root that names an end has given the group away, and its successor is the one to find.
  if (!has_root || (state && ReignEnd::of(*state))) {
    if (search->unanswered.empty()) continue_search(id);
    return;
  }
  // The sender is a root that is farther from the id, so its tree belongs below this node.
  RootRecord* record = registry_.find(id);
  if (record && record->is_in_doubt()) {
    abdicate(id, *record);
    return;
  }
  if (search->unanswered.empty() || search->best) finish_search(id);
  const Group* group = table_.find(id);
  if (group && group->serves_as_root()) tree_.adopt_old_root(id, from);
}

// A peer that is closer to the id serves the group, so this node's view of the ring is behind.
void Roots::on_closer_root(const Id& id, PeerRef root) {
  RootRecord* record = registry_.find(id);
  if (!record || record->role() != RootRole::root) {
    redirect_search(id, root);
    return;
  }
  const Group* group = table_.find(id);
  const GroupOrder* order = group ? group->order.get() : nullptr;
  if (order && order->scope == EpochScope::provisional && !record->replaced_root)
    record->replaced_root = root;
  // The held messages must not reach that root before this node's tree is below it.
  begin_handover(id, *record, root);
  finish_search(id);
}

// Ends the search, and sends its messages to a closer peer.
void Roots::redirect_search(const Id& id, PeerRef root) {
  rare<"roots: a search finds a closer root">();
  const Search search = search_.take(id);
  for (const wire::RoutedBody& body : search.held) core_.pastry.route_via(root, id, body);
  Group* group = table_.find(id);
  if (!group || group->standing() != Standing::searching) return;
  group->step_down();
  if (group->needed()) {
    tree_.look_for_parent(id, core_.config.join_retry_interval);
  } else {
    tree_.prune(id);
  }
}

// --- 4. The search ends ---

// Ends the search without a root. This node's members ask again after `retry`.
void Roots::give_up_search(const Id& id, Duration retry, Service service) {
  const Search search = search_.take(id);
  if (Group* group = table_.find(id); group && group->standing() == Standing::searching) {
    group->step_down();
    tree_.look_for_parent(id, retry);
    tree_.prune(id);
  }
  for (const wire::RoutedBody& body : search.held) {
    // One of these messages may have brought the definition.
    const Group* group = table_.find(id);
    replay_(body, group && group->serves_as_root() ? Service::served : service);
  }
}

// Each step may erase the Group or create one, so it is looked up again after each.
void Roots::finish_search(const Id& id) {
  if (withhold_service(id)) return;
  if (postpone_takeover(id)) return;
  const Search search = search_.take(id);
  const Group* group = table_.find(id);
  if (!group || !group->serves_as_root()) serve_what_was_found(id, search);
  if (RootRecord* record = registry_.find(id)) {
    record->change_rival_check(RivalEvent::checked);
    if (record->is_in_doubt()) {
      confirm_still_root(*record, search);
      // While the root was in doubt, epoch_overtaken() has left this to the end of the search.
      group = table_.find(id);
      const bool is_overtaken = group && group->standing() == Standing::root &&
                                Ordering::serves(*group) &&
                                group->order->highest > ordering_.last_position(id);
      if (is_overtaken) renew_epoch(id);
    }
  }
  group = table_.find(id);
  if (group && group->standing() == Standing::searching) {
    // Nobody wants the group any more, or there was no room for its state.
    rare<"roots: a search ends that nobody wants">();
    tree_.fail(id, wire::JoinRefusal::limit);
  }
  for (const wire::RoutedBody& body : search.held) {
    group = table_.find(id);
    replay_(body, group && group->serves_as_root() ? Service::served : Service::unknown);
  }
}

// Takes over if any holder had a state. Otherwise founds the group, but only if it has members.
void Roots::serve_what_was_found(const Id& id, const Search& search) {
  Group* group = table_.find(id);
  const bool is_wanted = group && (group->is_member() || !group->children.empty());
  const PeerRef lost_root = search.lost_root ? search.lost_root : last_known_root(group);
  RootRecord* record = registry_.find(id);
  // A state from the disk has no list of publishers.
  if (search.best &&
      (!record || record->listed_since == never || adds_to(record->state, *search.best))) {
    record = eviction_.store(*search.best);
    keeping_.note_change(id);
  }
  if (record) {
    record->offer_pending = false;
    serve(id, *record, Start::takeover, {}, &search);
    if (!search.best && record->root == lost_root) record->replaced_root = lost_root;
  } else if (is_wanted && must_be_created_first(core_, *group)) {
    ++core_.counters.changes_denied;
    tree_.fail(id, wire::JoinRefusal::no_such_group);
  } else if (is_wanted && !search.best) {
    found(state_from_tree(*group, id));
    if (RootRecord* founded = registry_.find(id)) founded->replaced_root = lost_root;
    // The state has gone with its holders, but the rest of their tree is still out there.
    group = table_.find(id);
    if (group && lost_root) tracking_.root_lost(*group, lost_root);
  }
}

// --- 5. This node serves ---

void Roots::found(wire::GroupState state) {
  state.epoch = std::max<std::uint64_t>(state.epoch, 1);
  state.version = 1;
  if (!tree_.enter(state.group, state.name)) return;
  if (RootRecord* record = eviction_.store(state)) {
    serve(state.group, *record, Start::founding);
    if (Group* group = table_.find(state.group)) expect_strays(*group);
  } else {
    tree_.prune(state.group);
  }
}

// Strays are the members of a tree whose state is lost, while they still look for a parent.
void Roots::expect_strays(Group& group) {
  const MonoTime until = search_.strays_until();
  if (until <= core_.now() || core_.pastry.leaf_set().empty()) return;
  rare<"roots: a group is founded that may have strays">();
  tracking_.root_lost(group, {}, until);
}

// Every root begins here. `end` is empty unless an old root has said where its messages ended. This
// node does not become the root if the group is deleted, or if its table of groups is full.
void Roots::serve(const Id& id, RootRecord& record, Start start, const ReignEnd& end,
                  const Search* search) {
  const Group* other = table_.find(id);
  const bool conflicts = other && *other->name() != record.state.name;
  if (other && !conflicts) learn_from_tree(record.state, *other);
  if (withdraw_deleted(id, record)) return;
  if (conflicts) tree_.fail(id, wire::JoinRefusal::name_conflict);
  Group* group = tree_.enter(id, record.state.name);
  if (!group) return;
  if (start == Start::founding) {
    ++core_.counters.roots_founded;
  } else {
    ++core_.counters.takeovers;
  }

  // The steps below overwrite what the record says about the previous root.
  const bool is_failover = start == Start::takeover && !end;
  const bool replaces_unreachable =
      is_failover && (record.is_rootless() || (is_user_ordered(record.state) && is_cut_off()));
  const PeerRef replaced_root = replaces_unreachable ? record.root : PeerRef{};
  assume_root_role(record, is_failover);

  // Move to the top of the tree.
  const bool path_changed = !group->root_path().empty();
  if (start != Start::founding || path_changed) tracking_.root_lost(*group, last_known_root(group));
  // Without a handover, the old root's children have yet to rejoin.
  if (is_failover) table_.unsettle(*group, id);
  tree_.release_parent(*group, id);
  group->become_root();
  group->orders.draining = false;
  if (!group->is_member() && group->children.empty()) eviction_.note_empty(id, false);

  // Begin to number messages.
  if (!end && is_user_ordered(record.state)) {
    recover_order(id, record, search);
  } else if (start != Start::founding || record.state.mode == wire::GroupMode::ordered) {
    begin_epoch(id, record, end.closed,
                start == Start::merge ? Succession::uncertain : Succession::handover);
  } else {
    begin_rounds(*group, record);
  }
  losses_.begin_reign(*group, id, end.last_number);
  if (is_failover) await_claims(record);
  record.replaced_root = replaced_root;

  // Tell recovery who may know of earlier messages.
  const bool is_new = start == Start::founding && !path_changed;
  group->root_since = std::min(group->root_since, is_new ? unused_since(core_) : core_.now());
  group->listed_since = std::min(group->root_since, record.listed_since);
  group->orders.durable = record.state.mode == wire::GroupMode::durable;
  if (!end) publishers().take_over(*group, id, record);  // A handover brings its own list.

  // Tell the children, the holders and the disk.
  tree_.take_list(*group, id, record.state.access, record.state.life);
  tree_.settled(id, path_changed);
  states_.replicate(id, record);
  keeping_.note_change(id);
  plan_refresh();
  plan_review();
}

// Changes the role, and clears what the record has kept from an earlier reign of this node.
void Roots::assume_root_role(RootRecord& record, bool is_failover) {
  record.merged_epoch = 0;
  record.orphans_until = {};
  if (is_failover && may_lose_orphans(record) && core_.now() < orphans_until()) {
    record.orphans_until = orphans_until();
    core_.wake_at(record.orphans_until);
  }
  record.change_role(RoleEvent::service_began);
  record.change_rival_check(RivalEvent::checked);
  record.rivalled = false;
  record.touched = core_.now();
  record.successor = {};
  record.given_to = {};
  record.holders.clear();
}

// Other kinds of groups send their messages again, or their members fetch them.
bool Roots::may_lose_orphans(const RootRecord& record) {
  return record.state.mode == wire::GroupMode::best_effort && !is_housekeeping(record.state.name);
}

// Whatever a member has received keeps its position. Publishers resend the rest.
void Roots::recover_order(const Id& id, RootRecord& record, const Search* search) {
  Group& group = *table_.find(id);
  const wire::AccessRef& list = record.state.access;
  const bool is_open = grant_of(list, wire::Right::publish).everybody && !restricts_joining(list);
  const auto [end, source] =
      Ordering::recoverable(group, is_open ? UINT64_MAX : record.state.epoch);
  if (source) record.predecessor = source;
  const bool is_whole = search && is_order_whole(record, *search, end);
  begin_epoch(id, record, end, is_whole ? Succession::whole : Succession::uncertain);
  record.state.recovered = end;
  if (is_cut_off())
    group.order->scope = group.is_member() ? EpochScope::isolated : EpochScope::provisional;
}

// The value may have come in a replica from a peer that has wrongly taken this root for dead. It
// then lies in this root's own order, and does not count.
wire::Position Roots::recovered(const Id& id) const {
  const wire::Position& end = registry_.find(id)->state.recovered;
  if (!end) return {};
  const wire::Position own = ordering_.last_position(id);
  return own && !same_order(own.epoch, end.epoch) ? end : wire::Position{};
}

// A publisher may have a direct path that this root does not know of, so changes of the group
// wait. It starts to claim it up to 1.5 heartbeats after a failure. The claim then waits for
// the old root to be evicted, which takes as long as it took here.
void Roots::await_claims(RootRecord& record) {
  if (record.state.mode != wire::GroupMode::best_effort || !core_.events.expects_direct_paths() ||
      core_.pastry.leaf_set().empty())
    return;
  record.claims_until = core_.now() + core_.answer_time(2 * core_.config.heartbeat_interval);
  if (Group* group = table_.find(record.state.group); group && !record.state.publishers.empty())
    group->deposits_until = record.claims_until;
}

// A replica may be older than the tree: it may have an earlier access list, mode or life.
void Roots::learn_from_tree(wire::GroupState& state, const Group& group) {
  if (group.life() < state.life) return;
  const bool later_life = group.life() > state.life;
  const wire::AccessRef list = later_life ? group.list() : merged(state.access, group.list());
  const bool another_list = later_life || mark_of(list) != mark_of(state.access);
  wire::GroupMode mode = group.order ? wire::GroupMode::ordered : state.mode;
  if (group.orders.durable) mode = wire::GroupMode::durable;
  if (!another_list && mode == state.mode) return;
  rare<"roots: a replica is older than the tree">();
  state.mode = mode;
  state.life = group.life();
  state.access = list;
  if (another_list) state.created = true;
  ++state.version;
}

}  // namespace canopy::scribe
