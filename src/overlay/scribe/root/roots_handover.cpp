// The part of Roots that passes a group from a live root to the next one.
//
// The old root stops accepting publishes and queues the group for its successor. A group that
// somebody waits for is sent ahead of that queue. Once the state has left, the old root keeps to
// this successor, which passes the group on if a still closer peer has arrived meanwhile.
#include <algorithm>
#include <chrono>
#include <utility>
#include <vector>

#include "base/assert.hpp"
#include "base/rare.hpp"
#include "overlay/scribe/flow/loss_reports.hpp"
#include "overlay/scribe/members/tracking.hpp"
#include "overlay/scribe/recovery/recovery.hpp"
#include "overlay/scribe/root/roots.hpp"
#include "overlay/scribe/state/sequencer.hpp"
#include "overlay/scribe/tree/tree.hpp"

namespace canopy::scribe {

namespace {

// An old root that departs stays closer to the id than its successor until its goodbye. For so
// long, it must not be given back what it has just handed over.
Duration predecessor_grace(const Config& config) {
  return config.departure_timeout + 2 * config.heartbeat_interval;
}

// Whether `state` continues the order that this node is still handing over.
bool has_come_back(const RootRecord& record, const wire::GroupState& state) {
  return record.is_own() && record.successor && is_beyond(state.closed, record.given.closed);
}

void note_taken(RootRecord& record, const ReignEnd& end) {
  constexpr std::size_t taken_before_max = 8;
  const ReignEnd before = std::exchange(record.taken, end);
  if (!before) return;
  std::vector<ReignEnd>& ends = record.taken_before;
  if (ends.size() == taken_before_max) ends.erase(ends.begin());
  ends.push_back(before);
}

}  // namespace

// --- The old root ---

// Hands the group over if a closer peer has appeared, and calls that off if the peer has gone.
void Roots::review_own(const Id& id, RootRecord& record) {
  Group* group = table_.find(id);
  CANOPY_ASSERT(group && group->serves_as_root());
  const PeerRef closer = core_.pastry.next_hop(id);
  // While the leaf set is being repaired, the routing table may offer a hop that is farther away.
  const PeerTable& peers = core_.env.peers();
  const bool is_closest = !closer || (closer_to(id, peers.id(core_.self), peers.id(closer)) &&
                                      states_.among_closest(id, 1));
  if (is_closest && group->standing() == Standing::handing_over) {
    transfers_.cancel(record.successor, Purpose::handover, id);
    resume(id, record);
  } else if (is_closest || !may_succeed(record, closer)) {
    states_.replicate(id, record, RootStates::Occasion::review);
  } else if (record.successor && closer_to(id, peers.id(record.successor), peers.id(closer))) {
    // The successor is not a leaf, so nothing else would notice its death.
    core_.pastry.suspect(record.successor);
  } else if (!record.successor && search_.links_may_lag()) {
    trace_successor(id, record);
  } else if (!transfers_.queued(closer, Purpose::handover, id)) {
    begin_handover(id, record, closer);
  }
}

// Answers another peer's search. If that peer is closer to the id, the answer hands the group over.
void Roots::on_state_request(PeerRef from, const wire::RootStateRequest& request) {
  const Group* group = table_.find(request.group);
  RootRecord* record = registry_.find(request.group);
  wire::RootStateReply reply{.nonce = request.nonce, .group = request.group};
  reply.root = record && group && group->serves_as_root() && !core_.departing;
  const bool is_resend_probe = request.group == Id{} && request.nonce == resend_probe_nonce;
  // The answer to a resend probe uses this field to say whether this node is still resending.
  reply.catching_up = is_resend_probe ? publishes_.is_resending() : !search_.has_caught_up();
  if (record) reply.states.push_back(RootRegistry::told(*record, core_.now()));
  const Duration suspect_for =
      std::max(search_.states_suspect_until() - core_.now(), Duration::zero());
  reply.bereft_for_ms =
      static_cast<std::uint32_t>(std::chrono::ceil<std::chrono::milliseconds>(suspect_for).count());
  const PeerTable& peers = core_.env.peers();
  const bool own = record && record->is_own();
  if (own && closer_to(request.group, peers.id(from), peers.id(core_.self))) {
    const bool is_closest =
        !record->successor || closer_to(request.group, peers.id(from), peers.id(record->successor));
    if (is_closest && !states_.is_leaving(from)) begin_handover(request.group, *record, from);
  }
  if (own && record->successor) {
    // The successor confirms this, so the handover ends without waiting for the queue.
    send_state_ahead(request.group);
    reply.handover = record->successor == from;
    if (reply.handover) record->given = states_.reign_end(request.group);
    states_.reign_end(request.group).write_to(reply.states.back());
    states_.describe_service(reply.states.back());
  } else if (record && !own && record->given_to && record->given_to != from &&
             core_.now() < record->given_until) {
    // The successor may have answered the same question before it got the group.
    record->given.write_to(reply.states.back());
  }
  core_.send(from, reply);
}

bool Roots::may_succeed(const RootRecord& record, PeerRef peer) const {
  return !states_.is_leaving(peer) &&
         (peer != record.predecessor || core_.now() >= record.predecessor_until);
}

// While rings merge, the next hop may be just the first peer that this node has met. As a root, it
// would leave its own side's tree, and acknowledge messages that the members there do not get.
void Roots::trace_successor(const Id& id, RootRecord& record) {
  if (record.tracing) return;
  record.tracing = true;
  search_.trace(id, [this, id](PeerRef closest) {
    RootRecord* traced = registry_.find(id);
    if (!traced) return;
    traced->tracing = false;
    const PeerTable& peers = core_.env.peers();
    if (closest && traced->is_own() && !traced->successor && may_succeed(*traced, closest) &&
        closer_to(id, peers.id(closest), peers.id(core_.self)))
      begin_handover(id, *traced, closest);
  });
}

// Stops numbering and queues the group for `closer`. It does nothing while the group has to go to
// another peer: to the root that this node has replaced, or to a successor that has been sent it.
void Roots::begin_handover(const Id& id, RootRecord& record, PeerRef closer) {
  Group* group = table_.find(id);
  CANOPY_ASSERT(group && group->serves_as_root());
  // A provisional epoch can be withdrawn only by giving the group back to the replaced root.
  const bool is_provisional = group->order && group->order->scope == EpochScope::provisional;
  if (is_provisional && record.replaced_root && closer != record.replaced_root &&
      !core_.departing && is_rejoining(true)) {
    const PeerTable& peers = core_.env.peers();
    if (!closer_to(id, peers.id(closer), peers.id(record.replaced_root))) return;
    record.replaced_root = closer;  // This node's replica was out of date.
  }
  if (record.successor && record.successor != closer) {
    if (record.given && transfers_.queued(record.successor, Purpose::handover, id)) return;
    transfers_.cancel(record.successor, Purpose::handover, id);
    // The earlier successor has not confirmed, but may have begun to serve. The end of one epoch
    // is never given to two successors, so this root begins another.
    if (record.given) resume(id, record);
  }
  if (record.successor != closer) record.given = {};
  group->hand_over();
  ordering_.freeze(*group);
  record.successor = closer;
  withdraw_epoch(id, record);
  transfers_.enqueue(closer, Purpose::handover, id, core_.now());
  core_.wake_at(core_.now());
}

// The new root has the state, and has taken this node as its child. This node confirms that with a
// JOIN, or leaves the tree if it has no member or child.
void Roots::handed_over_to(PeerRef peer, const Id& id) {
  Group* group = table_.find(id);
  if (!group || group->standing() != Standing::handing_over) return;
  ++core_.counters.handovers;
  transfers_.cancel(peer, Purpose::handover, id);  // A second copy would name another end.
  RootRecord& record = *registry_.find(id);
  record.change_role(RoleEvent::service_stopped);
  record.successor = {};
  record.given_to = peer;
  record.given_until = core_.now() + core_.answer_time(predecessor_grace(core_.config));
  record.touched = core_.now();
  if (auto last = table_.last.find(id, core_.now())) core_.send(peer, std::move(*last));
  group->root_since = never;
  group->listed_since = never;
  for (const wire::PathRef& path : group->paths())
    losses_.recovery()->ledgers().note_witness(*group, id, path.publisher);
  losses_.recovery()->ledgers().handed_over(id, peer);
  tree_.step_down_below(*group, id, peer);
  ordering_.handed_over(*group, id, peer);
  if (search_.contains(id)) redirect_search(id, peer);
  if (group->needed() && !core_.departing) {
    tree_.look_for_parent(id, Duration::zero());
  } else {
    tree_.prune(id);
  }
}

// Calls the handover off, and serves the group again.
void Roots::resume(const Id& id, RootRecord& record) {
  rare<"roots: a handover is called off">();
  // The successor may have taken children already.
  Group& group = *table_.find(id);
  tracking_.root_lost(group, record.successor);
  // A successor that had taken the group would have confirmed that before its goodbye.
  const bool refused =
      states_.is_leaving(record.successor) || core_.pastry.has_left(record.successor);
  if (!refused) losses_.recovery()->ledgers().succeed(group, id, {record.state.publishers});
  record.successor = {};
  record.replaced_root = {};
  group.become_root();
  // Unless it has refused, the successor may have begun an epoch that some members have seen.
  if (record.state.mode == wire::GroupMode::ordered || Ordering::serves(group)) {
    begin_epoch(id, record, refused ? ordering_.last_position(id) : wire::Position{});
  }
  // A successor that refused because it is leaving has accepted no publishes.
  if (!refused) {
    losses_.begin_reign(group, id);
    await_claims(record);
  }
  states_.replicate(id, record);
}

// A peer has answered that it is departing too. Neighbours that depart together, as when a whole
// cluster stops, do not wait for each other.
void Roots::on_leaving(PeerRef peer) {
  states_.mark_leaving(peer);
  ring_changed();
  lose_successor(peer);
}

void Roots::lose_successor(PeerRef peer) {
  transfers_.cancel(peer);
  for (auto& [id, record] : registry_.records()) {
    if (!record.is_own() || record.successor != peer) continue;
    resume(id, record);
    if (core_.departing) {
      rare<"roots: the successor of one that departs is lost">();
      hand_over_or_drop(id, record);
    }
  }
  states_.send_transfers();
}

// Ends all searches, and hands every group over. The messages that waited are routed again after
// the first handovers have left.
void Roots::depart() {
  std::map<Id, std::vector<wire::RoutedBody>> held;
  for (const Id& id : search_.all()) {
    held[id] = search_.take(id).held;
    if (Group* group = table_.find(id); group && group->standing() == Standing::searching) {
      group->step_down();
    }
  }
  for (auto& [id, record] : registry_.records()) {
    if (record.is_own()) hand_over_or_drop(id, record);
  }
  repair().pass_all_on();
  states_.send_transfers();
  for (auto& [id, bodies] : held)
    for (wire::RoutedBody& body : bodies) core_.pastry.route(id, std::move(body));
}

void Roots::abandon_handovers() {
  for (auto& [id, record] : registry_.records()) {
    if (record.successor) transfers_.cancel(record.successor, Purpose::handover, id);
    record.successor = {};
    record.change_role(RoleEvent::service_stopped);
  }
}

void Roots::send_state_ahead(const Id& id) {
  const RootRecord* record = registry_.find(id);
  if (record && record->is_own() && record->successor) states_.send_ahead(record->successor, id);
}

// This node departs. If no peer stays that could take the group, it only stops serving.
void Roots::hand_over_or_drop(const Id& id, RootRecord& record) {
  if (const PeerRef next = states_.successor(id)) {
    begin_handover(id, record, next);
    return;
  }
  record.change_role(RoleEvent::service_stopped);
  table_.find(id)->step_down();
  tree_.prune(id);
}

// --- The new root ---

// Whether the state is a late copy of a handover that this node has already accepted.
bool Roots::was_taken(PeerRef from, const wire::GroupState& state) const {
  const RootRecord* record = registry_.find(state.group);
  const ReignEnd end = ReignEnd::of(state);
  if (!record || !end) return false;
  return (record->given_by == from && record->taken == end) ||
         std::ranges::count(record->taken_before, end) != 0;
}

// Accepts a handover. Returns false if there is no room for the group, so it must not be confirmed.
bool Roots::take_over(PeerRef from, const wire::GroupState& state) {
  const Id& id = state.group;
  if (!keep(state)) return false;
  RootRecord& record = *registry_.find(id);
  if (record.state.deleted()) return true;
  if (was_taken(from, state)) {  // The confirmation is late or lost.
    rare<"roots: a group is handed over twice">();
    return true;
  }
  // By way of a third peer, the group can overtake the successor's confirmation.
  if (has_come_back(record, state)) handed_over_to(record.successor, id);
  Group* group = table_.find(id);
  record.predecessor = from;
  record.given_by = from;
  note_taken(record, ReignEnd::of(state));
  if (record.taken.is_withdrawn()) failures().resenders.watch(from, id, core_.now());
  search_.handover_received();
  record.offer_pending = false;
  const MonoTime root_since = group ? group->root_since : never;
  if (was_replaced(record, record.taken)) abdicate(id, record);

  const bool was_root = group && group->serves_as_root();
  if (was_root) {
    merge_with_rival(*group, record, state);
  } else {
    serve_handed_over(record, state);
    group = table_.find(id);
    if (!group) return false;
    record.replaced_root = {};
  }

  publishers().inherit(*group, from, state, root_since);
  if (state.awaits_claims) await_claims(record);
  record.predecessor_until = core_.now() + core_.answer_time(predecessor_grace(core_.config));
  if (record.state.name == state.name) {
    tree_.adopt_old_root(id, from);
    losses_.announce_reign(id);
    // An old root that departs sends no JOIN, but its subtree needs the start of the new epoch.
    if (state.closed && record.state.mode == wire::GroupMode::ordered && !was_root)
      ordering_.on_refill_request(from, {id, state.closed, {}});
  }
  if (search_.contains(id)) finish_search(id);
  return true;
}

// This node does not serve the group at present, but may have done so before it abdicated.
void Roots::serve_handed_over(RootRecord& record, const wire::GroupState& state) {
  const Id& id = state.group;
  const Group* group = table_.find(id);
  const bool has_own_order = group && group->order && group->order->abdicated;
  if (has_own_order && state.closed && is_user_ordered(record.state)) {
    succeed_replacement(id, record, state);
  } else if (record.rivalled) {
    // Without the other root's end, its members are told that they may have missed messages.
    serve(id, record, Start::takeover);
  } else {
    serve(id, record, Start::takeover, ReignEnd::of(state));
  }
}

}  // namespace canopy::scribe
