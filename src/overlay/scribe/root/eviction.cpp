#include "overlay/scribe/root/eviction.hpp"

#include <algorithm>

#include "overlay/scribe/common/group_name.hpp"
#include "overlay/scribe/tree/tree.hpp"

namespace canopy::scribe {

void Eviction::note_empty(const Id& id, bool left) {
  RootRecord* record = registry().find(id);
  if (!record) return;
  if (left) record->was_left = true;
  if (record->state.created || policy_.has_empty(id)) return;
  policy_.add_empty(id, core_.now() + (left ? Duration::zero() : core_.config.child_expiry));
  core_.wake_at(std::max(core_.now(), deadline()));
}

void Eviction::note_published(const Id& id) {
  RootRecord& record = *registry().find(id);
  if (record.state.created || is_internal(record.state.name)) return;
  record.touched = core_.now();
  policy_.note_published(id, core_.now());
}

MonoTime Eviction::deadline() const {
  return core_.due_at(policy_.deadline(core_.config.empty_groups_max));
}

bool Eviction::evict_empty_group(MonoTime time) {
  while (const std::optional<Id> id = policy_.take_empty(time)) {
    // The group may have been created or handed over since it became empty.
    const RootRecord* record = registry().find(*id);
    if (!record || !record->is_own() || record->state.created) continue;
    const Group& group = *table_.find(*id);
    if (group.standing() == Standing::root && !group.is_member() && group.children.empty()) {
      forget_empty_group(*id);
      return true;
    }
  }
  return false;
}

void Eviction::forget(const Id& id) {
  registry().erase(id);
  policy_.remove_empty(id);
  keeping_.note_change(id);
}

void Eviction::forget_empty_group(const Id& id) {
  ++core_.counters.groups_forgotten;
  states_.withdraw_replicas(*registry().find(id));
  forget(id);
  table_.find(id)->step_down();
  tree_.prune(id);
}

// A root has evicted these groups. A replica that another root has sent since then stays.
void Eviction::forget_replicas(PeerRef root, const std::vector<Id>& groups) {
  for (const Id& id : groups) {
    const RootRecord* record = registry().find(id);
    if (record && !record->is_authoritative() && (!record->root || record->root == root))
      forget(id);
  }
}

void Eviction::forget_oldest_deletions(std::size_t kept, std::size_t count_max) {
  const std::vector<Id> oldest = EvictionPolicy::oldest_tombstones(registry(), kept, count_max);
  for (const Id& id : oldest) forget(id);
  core_.counters.deletions_forgotten += oldest.size();
}

void Eviction::make_room() {
  if (evict_empty_group(never)) return;
  if (!policy_.may_scan(core_.now())) return;
  const std::size_t before = registry().records().size();
  const std::size_t wanted = EvictionPolicy::room_wanted(before);
  const std::vector<Id> replicas = EvictionPolicy::spare_replicas(registry(), wanted);
  for (const Id& id : replicas) forget(id);
  if (replicas.size() < wanted) forget_oldest_deletions(0, wanted - replicas.size());
  const std::size_t freed = before - registry().records().size();
  if (freed < wanted) policy_.pause_scans(before, core_.now());
}

// Merges the state into the registry, and makes room for it if necessary. Returns null if the
// registry stays full. Making room may erase other records and groups.
RootRecord* Eviction::store(const wire::GroupState& state) {
  if (RootRecord* record = registry().merge(state, core_.now())) return record;
  make_room();
  if (RootRecord* record = registry().merge(state, core_.now())) return record;
  ++core_.counters.limits_met;
  ++core_.counters.groups_refused;
  return nullptr;
}

}  // namespace canopy::scribe
