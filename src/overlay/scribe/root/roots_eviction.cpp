// The part of Roots that keeps unused state from filling the tables.
//
// A root keeps an empty group for a while, so that a subscriber that reconnects finds its position
// and the last message. Beyond Config::empty_groups_max, the oldest go at once, and so do their
// replicas. A full registry also gives up replicas of groups that nobody has created, which their
// trees can rebuild, and then the oldest tombstones. It never gives up a created group.
#include <algorithm>

#include "overlay/scribe/common/group_name.hpp"
#include "overlay/scribe/root/roots.hpp"
#include "overlay/scribe/tree/tree.hpp"

namespace canopy::scribe {

void Roots::note_empty(const Id& id, bool left) {
  RootRecord* record = registry_.find(id);
  if (record) record->was_left |= left;
  if (!record || record->state.created || empty_.contains(id)) return;
  empty_.schedule(id, core_.now() + (left ? Duration::zero() : core_.config.child_expiry));
  core_.wake_at(std::max(core_.now(), eviction_deadline()));
}

void Roots::note_published(const Id& id) {
  RootRecord& record = *registry_.find(id);
  if (record.state.created || is_internal(record.state.name)) return;
  record.touched = core_.now();
  if (empty_.deadline_of(id) < core_.now()) empty_.schedule(id, core_.now());
}

// The result may be in the past. It must not depend on the clock, which advances during a tick.
MonoTime Roots::eviction_deadline() const {
  if (empty_.size() <= core_.config.empty_groups_max) return never;
  return core_.due_at(empty_.next());
}

bool Roots::evict_empty_group(MonoTime time) {
  while (empty_.size() != 0 && empty_.next() <= time) {
    const Id id = empty_.take_due(time, 1).front();
    const RootRecord* record = registry_.find(id);
    const Group* group = table_.find(id);
    if (record && record->is_own() && !record->state.created &&
        group->standing() == Standing::root && !group->is_member() && group->children.empty()) {
      forget_empty_group(id);
      return true;
    }
  }
  return false;
}

void Roots::forget_empty_group(const Id& id) {
  ++core_.counters.groups_forgotten;
  states_.withdraw_replicas(*registry_.find(id));
  forget(id);
  table_.find(id)->step_down();
  tree_.prune(id);
}

void Roots::forget_replicas(PeerRef root, const std::vector<Id>& groups) {
  for (const Id& id : groups) {
    const RootRecord* record = registry_.find(id);
    if (record && !record->is_authoritative() && (!record->root || record->root == root))
      forget(id);
  }
}

void Roots::forget_oldest_deletions(std::size_t kept, std::size_t count_max) {
  if (registry_.records().size() <= kept) return;
  std::vector<std::pair<MonoTime, Id>> deletions;
  for (const auto& [id, record] : registry_.records())
    if (record.state.deleted() && !record.is_own() && !record.state.awaits_log_removal())
      deletions.emplace_back(record.forget_at, id);
  if (deletions.size() <= kept) return;
  const std::size_t count = std::min(deletions.size() - kept, count_max);
  std::ranges::nth_element(deletions, deletions.begin() + static_cast<std::ptrdiff_t>(count));
  for (std::size_t i = 0; i < count; ++i) forget(deletions[i].second);
  core_.counters.deletions_forgotten += count;
}

// Frees a sixteenth of the registry if it can, so that the search is rare.
void Roots::make_room() {
  if (evict_empty_group(never) || core_.now() < full_until_) return;
  const std::size_t before = registry_.records().size();
  const std::size_t wanted = before / 16 + 1;
  std::vector<Id> replicas;
  for (const auto& [id, record] : registry_.records())
    if (!record.is_authoritative() && replicas.size() < wanted) replicas.push_back(id);
  for (const Id& id : replicas) forget(id);
  if (replicas.size() < wanted) forget_oldest_deletions(0, wanted - replicas.size());
  if (before - registry_.records().size() < wanted)
    full_until_ = core_.now() + std::chrono::microseconds(before);
}

RootRecord* Roots::store(const wire::GroupState& state) {
  if (RootRecord* record = registry_.merge(state, core_.now())) return record;
  make_room();
  if (RootRecord* record = registry_.merge(state, core_.now())) return record;
  ++core_.counters.limits_met;
  ++core_.counters.groups_refused;
  return nullptr;
}

}  // namespace canopy::scribe
