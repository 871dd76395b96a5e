#include "overlay/scribe/root/replica_repair.hpp"

#include "overlay/scribe/common/planted_bug.hpp"

namespace canopy::scribe {

namespace {

// A copy that has been missing for so many heartbeat intervals counts as overdue.
constexpr int repair_heartbeats_max = 10;

// Beyond its leaves, a node does not know which peers are closest.
bool is_in_view(const pastry::LeafSet& leaves, const Id& id) {
  return !leaves.full() || leaves.spans(id);
}

}  // namespace

void ReplicaRepair::begin_review() {
  review_ = {};
  for (const pastry::Leaf& leaf : core_.pastry.lasting_leaves().all())
    review_.leaves.push_back(leaf.peer);
}

void ReplicaRepair::review(const Id& id, RootRecord& record) {
  if (!is_persistent(record.state) || record.placed_in == ring_version_) return;
  if (!record.is_own()) {
    pass_on(id, record);
  } else if (states_.is_replicated(id, record)) {
    record.placed_in = ring_version_;
  }
  count_shortage(id, record);
}

// Only the root counts a group, so that the counts of all peers can be added up.
void ReplicaRepair::count_shortage(const Id& id, RootRecord& record) {
  if (record.placed_in == ring_version_ || !record.state.created ||
      !(record.is_own() || core_.pastry.is_root(id))) {
    record.short_since = never;
    return;
  }
  record.short_since = std::min(record.short_since, core_.now());
  ++review_.under_replicated;
  if (core_.now() >= record.short_since + repair_heartbeats_max * core_.config.heartbeat_interval)
    ++review_.overdue;
}

void ReplicaRepair::end_review() {
  core_.counters.groups_under_replicated = review_.under_replicated;
  core_.counters.repairs_overdue = review_.overdue;
  reviewed_leaves_ = std::move(review_.leaves);
}

void ReplicaRepair::pass_all_on() {
  for (auto& [id, record] : states_.registry().records())
    if (is_persistent(record.state)) pass_on(id, record);
}

// Sends the state to each keeper that is not known to have it. If there is none, the state counts
// as placed until the ring changes.
void ReplicaRepair::pass_on(const Id& id, RootRecord& record) {
  if (!core_.config.maintenance || planted_bug == PlantedBug::copies_not_passed_on) return;
  const wire::Peers holders = states_.holders(record);
  RootRegistry::keep_only(record, holders);
  const bool is_holder =
      has_peer(holders, core_.self) && is_in_view(core_.pastry.lasting_leaves(), id);
  if (is_holder || record.is_own()) record.is_surplus = false;
  bool is_placed = true;
  const wire::Peers keepers = record.is_surplus ? wire::Peers() : states_.keepers(id);
  for (const PeerRef keeper : keepers) {
    // With more replicas than leaves on one side, copies would otherwise go around the ring.
    if (keeper == core_.self && !is_holder) break;
    if (keeper == core_.self || RootRegistry::holds(record, keeper) ||
        RootRegistry::holds(record, keeper, CopyStatus::assumed))
      continue;
    is_placed = false;
    states_.send_copy(keeper, id);
  }
  if (!is_placed || core_.departing) return;
  record.placed_in = ring_version_;
  record.is_surplus = !is_holder;
}

// This node assumes that the other keepers get the state from the root. That assumption must end
// when the root fails, so only the root's leaves make it, because they are sure to notice.
void ReplicaRepair::rely_on_root(RootRecord& record) {
  if (record.is_own() || !is_persistent(record.state)) return;
  RootRegistry::confirm(record, record.root, record.state.epoch, record.state.version);
  if (!core_.pastry.leaf_set().contains(record.root)) return;
  for (const PeerRef keeper : states_.keepers(record.state.group)) {
    if (keeper != core_.self && !RootRegistry::holds(record, keeper))
      RootRegistry::set_status(record, keeper, CopyStatus::assumed);
  }
}

bool ReplicaRepair::may_forget(const RootRecord& record) const {
  const Id& id = record.state.group;
  const bool is_keeper =
      is_in_view(core_.pastry.lasting_leaves(), id) && has_peer(states_.keepers(id), core_.self);
  return !is_keeper && (record.is_surplus || record.placed_in == ring_version_);
}

bool ReplicaRepair::awaits_review(PeerRef peer) const {
  return core_.pastry.active() && !core_.departing &&
         core_.pastry.lasting_leaves().contains(peer) && !has_peer(reviewed_leaves_, peer);
}

}  // namespace canopy::scribe
