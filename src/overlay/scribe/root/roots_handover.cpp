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

// An old root that departs is closer than its successor until its goodbye; it
// is not to be given back what it has just handed over.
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
  if (!before || before.loan) return;  // a lent group can come again with the same number
  std::vector<ReignEnd>& ends = record.taken_before;
  if (ends.size() == taken_before_max) ends.erase(ends.begin());
  ends.push_back(before);
}

}  // namespace

// --- The old root ---

void Roots::on_state_request(PeerRef from, const wire::RootStateRequest& request) {
  const Group* group = table_.find(request.group);
  RootRecord* record = registry_.find(request.group);
  wire::RootStateReply reply{.nonce = request.nonce, .group = request.group};
  reply.root = record && group && group->serves_as_root() && !core_.departing;
  const bool is_resend_probe = request.group == Id{} && request.nonce == resend_probe_nonce;
  reply.catching_up = is_resend_probe ? publishes_.is_resending() : !search_.has_caught_up();
  if (record) reply.states.push_back(RootRegistry::told(*record, core_.now()));
  const Duration bereft = std::max(search_.bereft_until() - core_.now(), Duration::zero());
  reply.bereft_for_ms =
      static_cast<std::uint32_t>(std::chrono::ceil<std::chrono::milliseconds>(bereft).count());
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
    losses_.recovery()->ledgers().describe(reply.states.back());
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
  if (std::exchange(record.tracing, true)) return;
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

void Roots::begin_handover(const Id& id, RootRecord& record, PeerRef closer) {
  Group* group = table_.find(id);
  CANOPY_ASSERT(group && group->serves_as_root());
  // Only the root that this node has replaced can do without its epoch.
  if (group->order && group->order->scope == EpochScope::provisional && record.replaced_root &&
      closer != record.replaced_root && !core_.departing && is_rejoining(true)) {
    const PeerTable& peers = core_.env.peers();
    if (!closer_to(id, peers.id(closer), peers.id(record.replaced_root))) return;
    record.replaced_root = closer;  // this node's replica was out of date
  }
  if (record.successor && record.successor != closer) {
    if (record.given && transfers_.queued(record.successor, Purpose::handover, id)) return;
    transfers_.cancel(record.successor, Purpose::handover, id);
    // It has not confirmed, but may have begun: an order is handed over to one only.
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

// The new root has the state, and this node for its child. A JOIN makes that
// last; a node that serves nobody any more says goodbye instead.
void Roots::handed_over_to(PeerRef peer, const Id& id) {
  Group* group = table_.find(id);
  if (!group || group->standing() != Standing::handing_over) return;
  ++core_.counters.handovers;
  transfers_.cancel(peer, Purpose::handover, id);  // a second copy would name another end
  RootRecord& record = *registry_.find(id);
  record.change_role(RoleEvent::service_stopped);
  record.successor = {};
  record.given_to = peer;
  record.given_until = core_.now() + core_.answer_time(predecessor_grace(core_.config));
  record.touched = core_.now();
  if (auto last = table_.last.find(id)) core_.send(peer, std::move(*last));
  losses_.recovery()->ledgers().handed_over(*group, id, peer);
  tree_.step_down_below(*group, id, peer);
  ordering_.handed_over(*group, peer);
  if (search_.contains(id)) redirect_search(id, peer);
  if (group->needed() && !core_.departing) {
    tree_.look_for_parent(id, Duration::zero());
  } else {
    tree_.prune(id);
  }
}

// The peer that was to be the root will not be.
void Roots::resume(const Id& id, RootRecord& record) {
  rare<"roots: a handover is called off">();
  // It may have taken others for its children, too.
  Group& group = *table_.find(id);
  tracking_.root_lost(group, record.successor);
  // A successor that had taken the group would have confirmed that before its goodbye.
  const bool refused =
      states_.is_leaving(record.successor) || core_.pastry.has_left(record.successor);
  if (!refused) losses_.recovery()->ledgers().note_witness(group, id, record.successor);
  record.successor = record.replaced_root = {};
  group.become_root();
  // It may have begun one, and have told it to some.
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

// Neighbours that leave at once, as when a whole cluster stops, do not wait for
// each other.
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

// This node leaves.
void Roots::hand_over_or_drop(const Id& id, RootRecord& record) {
  if (const PeerRef next = states_.successor(id)) return begin_handover(id, record, next);
  record.change_role(RoleEvent::service_stopped);
  table_.find(id)->step_down();
  tree_.prune(id);
}

// --- The new root ---

bool Roots::was_taken(PeerRef from, const wire::GroupState& state) const {
  const RootRecord* record = registry_.find(state.group);
  const ReignEnd end = ReignEnd::of(state);
  if (!record || !end) return false;
  return (record->given_by == from && record->taken == end) ||
         std::ranges::count(record->taken_before, end) != 0;
}

bool Roots::take_over(PeerRef from, const wire::GroupState& state) {
  if (!keep(state)) return false;
  RootRecord& record = *registry_.find(state.group);
  if (record.state.deleted()) return true;
  if (was_taken(from, state)) {  // the confirmation is late or lost
    rare<"roots: a group is handed over twice">();
    return true;
  }
  // By way of a third peer, the group can overtake the successor's confirmation.
  if (has_come_back(record, state)) handed_over_to(record.successor, state.group);
  Group* group = table_.find(state.group);
  record.predecessor = record.given_by = from;
  note_taken(record, ReignEnd::of(state));
  if (record.taken.is_withdrawn()) watch_resender(from, state.group);
  search_.handover_received();
  record.offer_pending = false;
  const MonoTime root_since = group ? group->root_since : never;
  const bool had_loan = state.loan || (group && group->is_lent());
  if (was_replaced(record, record.taken)) abdicate(state.group, record);
  // Only the loan's borrower has numbered messages on either side.
  const bool shares_loan =
      state.loan && group && group->serves_as_root() && !record.successor &&
      (group->is_lent()
           ? group->loan() == state.loan && same_reign(group->last_number, state.last_number)
           : record.revoked == state.loan && group->last_number == record.unused_number);
  const bool was_root = group && group->serves_as_root();
  if (shares_loan) {
    ++core_.counters.roots_merged;
    begin_epoch(state.group, record);
    losses_.inherit_loan(*group, state.group, state.last_number, state.loan);
    states_.replicate(state.group, record);
  } else if (was_root) {
    rare<"roots: two roots become one">();
    ++core_.counters.roots_merged;
    // If the other root has numbered nothing, this one's members have missed nothing.
    const bool unused = record.taken.is_unused() && !record.successor;
    if (!unused) report_other_order(state);
    // Two trees become one: this node's, and the old root's below it. Neither
    // has what the other was told.
    if (record.successor) transfers_.cancel(record.successor, Purpose::handover, state.group);
    record.successor = {};
    group->become_root();
    begin_epoch(state.group, record,
                unused ? ordering_.last_position(state.group) : wire::Position{},
                unused ? Succession::rival_unused : Succession::handover);
    if (!unused) record.merged_epoch = record.state.epoch;
    if (!unused || !group->is_lent())
      losses_.begin_reign(*group, state.group, unused ? group->last_number : 0);
    states_.replicate(state.group, record);
  } else {
    if (group && group->order && group->order->abdicated && state.closed &&
        is_user_ordered(record.state)) {
      succeed_replacement(state.group, record, state);
    } else {
      // Without the other root's end, its members are told that they may have missed messages.
      record.rivalled ? serve(state.group, record, Start::takeover)
                      : serve(state.group, record, Start::takeover, ReignEnd::of(state));
    }
    group = table_.find(state.group);
    if (!group) return false;
    record.replaced_root = {};
    record.failed_epoch = 0;  // continuing the other root's loan would hide this side's messages
  }
  losses_.recovery()->ledgers().take_over(*group, from, state, root_since);
  if (state.awaits_claims || (had_loan && !group->is_lent())) await_claims(record);
  record.predecessor_until = core_.now() + core_.answer_time(predecessor_grace(core_.config));
  if (record.state.name == state.name) {
    tree_.adopt_old_root(state.group, from);
    losses_.announce_reign(state.group);
    // An old root that departs sends no JOIN, but its subtree needs the start of the new epoch.
    if (state.closed && record.state.mode == wire::GroupMode::ordered && !was_root)
      ordering_.on_refill_request(from, {state.group, state.closed, {}});
  }
  if (search_.contains(state.group)) finish_search(state.group);
  return true;
}

// --- A second root that cannot hand over ---

void Roots::note_alive(PeerRef peer) {
  std::erase_if(failures().roots,
                [peer](const auto& failed) { return std::get<0>(failed) == peer; });
}

void Roots::peer_returned(PeerRef peer) {
  note_alive(peer);
  search_.peer_returned();
  const PeerTable& peers = core_.env.peers();
  const bool has_restarted = std::ranges::any_of(failures().roots, [&](const auto& failed) {
    return peers.id(std::get<0>(failed)) == peers.id(peer);
  });
  if (!has_restarted) failures().partition_ended_at = core_.now();
  // After a short cut, this node may have given up children that have no other root.
  const Duration heartbeat = core_.config.heartbeat_interval;
  const bool was_cut_off = failures().evicted_at[1] > core_.now() - 2 * heartbeat;
  if (was_cut_off) failures().evicted_at.fill(MonoTime::min());
  for (auto& [id, record] : registry_.records()) {
    // A root that is stopping may have left the tree already.
    const Group* group = was_cut_off && record.is_own() ? table_.find(id) : nullptr;
    if (group && may_lose_orphans(record) && group->lost) {
      record.orphans_until = core_.now() + core_.answer_time(5 * heartbeat / 4);
      orphans_until_ = std::max(orphans_until_, record.orphans_until);
      core_.wake_at(record.orphans_until);
    }
    record.change_rival_check(core_.pastry.leaf_set().empty()
                                  ? RivalEvent::peer_returned_to_lone_node
                                  : RivalEvent::peer_returned);
  }
}

// The small side of a partition may first learn of its end from a message, whose origin never
// noticed the absence. Returns whether the origin is such a peer.
bool Roots::meet_stranger(const wire::RoutedBody& body) {
  const pastry::LeafSet& leaves = core_.pastry.leaf_set();
  if (core_.pastry.counters().evictions == 0 || leaves.size() >= leaves.capacity() / 2)
    return false;
  const auto* publish = get_if<wire::Publish>(&body);
  const auto* anycast = get_if<wire::Anycast>(&body);
  const PeerRef origin = publish ? publish->origin : anycast ? anycast->origin : core_.self;
  if (origin == core_.self || leaves.contains(origin)) return false;
  if (!search_.rings_are_merging()) peer_returned(origin);
  core_.pastry.meet(origin);
  return true;
}

// A root that failed near the end of a partition has no successor on its side, so only its replicas
// can tell the other root. Their offers name an end, which releases up to ae117b8c ignore.
void Roots::report_lost_rivals() {
  const Duration window = core_.answer_time(10 * core_.config.heartbeat_interval);
  std::erase_if(failures().roots, [&](const auto& failed) {
    const auto& [root, failed_at, groups] = failed;
    if (core_.now() < failed_at + window) return false;
    if (failures().partition_ended_at < failed_at - window) return true;
    if (core_.now() < failed_at + core_.config.outage_max()) {
      // It may return without becoming a neighbour again. Any answer will do.
      core_.send(root, wire::RootStateRequest{.nonce = 1});
      return false;
    }
    core_.in_slices(groups, [this](const Id& id) { report_gap(id); });
    return true;
  });
}

void Roots::report_gap(const Id& id) {
  const RootRecord* record = registry_.find(id);
  if (!record) return;
  wire::GroupState state = RootRegistry::told(*record, core_.now());
  state.closed = every_round;
  record->is_own() ? adopt(state) : states_.offer(state);
}

// Tells the members that they may have missed the messages of another root.
void Roots::tell_of_rival(const Id& id, RootRecord& record) {
  record.rival_told_until = core_.now() + 5 * core_.config.heartbeat_interval;
  tracking_.root_lost(*table_.find(id), {});  // whom the other had below it, nobody knows here
  losses_.recovery()->ledgers().note_gap(*table_.find(id), id);
  renew_epoch(id);
  losses_.begin_reign(*table_.find(id), id);
  await_claims(record);
}

}  // namespace canopy::scribe
