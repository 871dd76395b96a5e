#include "overlay/scribe/root/root_states.hpp"

#include <algorithm>

#include "base/rare.hpp"
#include "overlay/scribe/common/housekeeping.hpp"

namespace canopy::scribe {

wire::GroupState state_from_tree(const Group& group, const Id& id) {
  wire::GroupState state;
  state.group = id;
  state.name = *group.name();
  if (group.order) state.mode = wire::GroupMode::ordered;
  if (group.orders.durable) state.mode = wire::GroupMode::durable;
  state.access = group.list();
  state.life = group.life();
  state.created = state.access || state.life != 0;
  return state;
}

wire::Peers RootStates::holders(const RootRecord& record) const {
  const Id& id = record.state.group;
  return is_persistent(record.state) ? holders_of(core_, id, leaving_)
                                     : core_.pastry.closest(id, core_.config.root_replicas);
}

bool RootStates::is_replicated(const Id& id, const RootRecord& record) const {
  return std::ranges::all_of(holders(record), [&](PeerRef peer) {
    return peer == core_.self || is_leaving(peer) ||
           (RootRegistry::holds(record, peer) && !transfers_.queued(peer, Purpose::replica, id));
  });
}

void RootStates::replicate(const Id& id, RootRecord& record, Occasion occasion) {
  if (!record.is_own()) return;
  const wire::Peers closest = holders(record);
  RootRegistry::keep_only(record, closest);
  record.is_surplus = false;
  bool added = false;
  for (const PeerRef peer : closest) {
    if (peer == core_.self || is_leaving(peer) || RootRegistry::holds(record, peer)) continue;
    if (occasion == Occasion::review && transfers_.queued(peer, Purpose::replica, id)) continue;
    transfers_.enqueue(peer, Purpose::replica, id, core_.now());
    record.placed_in = 0;
    added = true;
  }
  if (added) core_.wake_at(core_.now());
}

void RootStates::send_to_closest(const Id& id) {
  for (const PeerRef peer : holders_of(core_, id, leaving_))
    if (peer != core_.self && !is_leaving(peer))
      transfers_.enqueue(peer, Purpose::replica, id, core_.now());
  core_.wake_at(core_.now());
}

void RootStates::spread(const Id& id, const RootRecord& record) {
  for (const PeerRef peer : holders(record))
    if (peer != core_.self && !is_leaving(peer) && !RootRegistry::holds(record, peer))
      send_copy(peer, id);
}

// A departure waits only for copies, so it does not rely on a queued replica.
void RootStates::send_copy(PeerRef peer, const Id& id) {
  if (transfers_.queued(peer, Purpose::copy, id) ||
      (!core_.departing && transfers_.queued(peer, Purpose::replica, id)))
    return;
  transfers_.enqueue(peer, Purpose::copy, id, core_.now());
  core_.wake_at(core_.now());
}

void RootStates::withdraw_replicas(const RootRecord& record) {
  const Id& id = record.state.group;
  transfers_.withdraw(id);
  for (const RootRecord::Holder& holder : record.holders)
    transfers_.enqueue(holder.peer, Purpose::replica, id, core_.now());
  core_.wake_at(transfers_.next_deadline());
}

void RootStates::send_transfers() {
  const Duration longer = core_.pastry.round_trips().for_answer();
  const auto size_of = [this](const Id& id) -> std::size_t {
    const RootRecord* record = registry_.find(id);
    if (!record) return 0;
    const wire::GroupState& state = record->state;
    std::size_t bytes = state.subjects.size() + state.ended.size();
    for (const PeerRef publisher : state.publishers) {
      const PeerDescriptor& peer = core_.env.peers()[publisher];
      bytes += peer.name.size() + peer.zone.size() + 64 * (1 + peer.addresses.size());
    }
    return bytes;
  };
  for (const StateTransfers::Batch& batch : transfers_.take_due(core_.now(), longer, size_of)) {
    send(batch);
    if (batch.repeated) check_on(batch.peer);
  }
}

// No neighbour reports the failure of a peer beyond the leaf set.
void RootStates::check_on(PeerRef silent) {
  if (core_.config.maintenance && !core_.pastry.leaf_set().contains(silent))
    core_.pastry.suspect(silent);
}

void RootStates::send_ahead(PeerRef successor, const Id& id) {
  if (const auto batch = transfers_.copy_ahead(successor, Purpose::handover, id)) send(*batch);
}

ReignEnd RootStates::reign_end(const Id& id) const {
  const Group* group = table_.find(id);
  ReignEnd end{ordering_.last_position(id), group ? group->last_number : 0};
  const RootRecord* record = registry_.find(id);
  const bool goes_back = record && record->successor && record->successor == record->replaced_root;
  // In the daemons' own groups, the report also makes members repeat what the other side has
  // missed.
  if (!goes_back || is_housekeeping(record->state.name)) return end;
  const bool withdrawn = group && group->order && group->order->scope == EpochScope::withdrawn;
  const bool had_paths =
      group && group->direct && !group->order && group->direct->accepted_at == end.last_number;
  const bool is_unused = end.closed.sequence == 0 && count_of(end.last_number) == 0 && !had_paths;
  if (withdrawn || is_unused) end.mark_unused();
  return end;
}

void RootStates::describe_service(wire::GroupState& state) const {
  const Group* group = table_.find(state.group);
  if (!group || group->root_since == never) return;
  state.served_ms = nonzero_age(group->root_since, core_.now());
  state.awaits_claims |= !group->paths().empty();
}

void RootStates::send(const StateTransfers::Batch& batch) {
  wire::RootStates message;
  message.nonce = batch.nonce;
  message.handover = batch.purpose == Purpose::handover;
  message.copies = batch.purpose == Purpose::copy;
  for (const Id& id : batch.groups) {
    RootRecord* record = registry_.find(id);
    if (!record) {
      if (!message.copies) message.forgotten.push_back(id);
      continue;
    }
    message.states.push_back(RootRegistry::told(*record, core_.now()));
    // The answer to a repeated batch may be for its first version.
    if (message.copies && !batch.repeated && !RootRegistry::holds(*record, batch.peer))
      RootRegistry::set_status(*record, batch.peer, CopyStatus::sent);
    if (!message.handover) continue;
    record->given = reign_end(id);
    record->given.write_to(message.states.back());
    describe_service(message.states.back());
  }
  ++core_.counters.replica_updates_sent;
  core_.send(batch.peer, std::move(message));
}

// A message a holder, however many groups: only where the two differ, the states
// go again. So they do for a holder that has not answered its last digest.
void RootStates::send_digests() {
  for (const auto& [holder, set] : registry_.confirmed()) {
    if (transfers_.busy(holder)) continue;
    if (undecided_.insert(holder).second) {
      core_.send(holder, wire::ReplicaDigest{set.hash, set.count});
    } else {
      on_digest_answer(holder, true);
    }
  }
}

void RootStates::on_digest(PeerRef from, const wire::ReplicaDigest& digest) {
  const bool same = registry_.replicas_of(from) == ReplicaSet{digest.hash, digest.count};
  if (same) {
    registry_.touch_replicas(from, core_.now());
  } else {
    registry_.disown_replicas(from);
  }
  core_.send(from, wire::RootStatesAck{0, core_.departing, !same});
}

void RootStates::on_digest_answer(PeerRef from, bool differs) {
  undecided_.erase(from);
  if (!differs) return;
  rare<"roots: a replica differs">();
  ++core_.counters.replica_mismatches;
  registry_.forget_holder(from);
  core_.in_slices(registry_.own_groups(), [this](const Id& id) {
    if (RootRecord* record = registry_.find(id)) replicate(id, *record);
  });
}

void RootStates::forget_peer(PeerRef peer) {
  std::erase(leaving_, peer);
  undecided_.erase(peer);
}

bool RootStates::is_leaving(PeerRef peer) const {
  return std::ranges::find(leaving_, peer) != leaving_.end();
}

PeerRef RootStates::successor(const Id& id) const {
  for (const PeerRef peer : core_.pastry.closest(id, leaving_.size() + 2)) {
    if (peer != core_.self && !is_leaving(peer)) return peer;
  }
  return {};
}

bool RootStates::among_closest(const Id& id, std::size_t count) const {
  const wire::Peers closest = core_.pastry.closest(id, count);
  return std::ranges::find(closest, core_.self) != closest.end();
}

// To whoever is the root, if that is another.
void RootStates::offer(const RootRecord& record) {
  if (!record.is_own()) offer(RootRegistry::told(record, core_.now()));
}

void RootStates::offer(const wire::GroupState& state) {
  if (!core_.pastry.active() || core_.pastry.is_root(state.group)) return;
  wire::GroupChange change;
  change.group = state.group;
  change.name = state.name;
  change.origin = core_.self;
  change.kind = wire::ChangeKind::offer;
  change.states.push_back(state);
  core_.pastry.route(state.group, std::move(change));
}

void RootStates::offer_list(const Group& group, const Id& id) {
  wire::GroupState state = state_from_tree(group, id);
  state.created = true;
  state.generation = core_.events.history_of(state).generation;
  offer(state);
}

void RootStates::offer_kept() {
  // Where this node is to keep a replica, the next root has had time to confirm it.
  const MonoTime overdue = core_.now() - 2 * core_.config.child_refresh_interval;
  const auto is_overdue = [overdue](const RootRecord& record) {
    return record.is_rootless() && record.touched < overdue;
  };
  std::vector<Id> ids;
  for (const auto& [id, record] : registry_.records()) {
    if (is_overdue(record) || record.offer_pending) ids.push_back(id);
  }
  core_.in_slices(std::move(ids), [this, is_overdue](const Id& id) {
    RootRecord* record = registry_.find(id);
    if (record && is_overdue(*record)) {
      offer_again(*record);
    } else if (record && record->offer_pending) {
      offer(*record);
    }
  });
}

// The next root may not have it, where all who kept it with this node have gone and
// newcomers have taken their places: they ask each other only.
void RootStates::offer_again(RootRecord& record) {
  if (core_.pastry.is_root(record.state.group)) return;
  rare<"roots: a replica whose root has gone is offered">();
  record.change_role(RoleEvent::state_offered);
  record.offer_pending = true;
  offer(record);
}

}  // namespace canopy::scribe
