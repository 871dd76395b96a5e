#include "overlay/scribe/root/eviction_policy.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

namespace canopy::scribe {

void EvictionPolicy::note_published(const Id& id, MonoTime now) {
  if (empty_.deadline_of(id) < now) empty_.schedule(id, now);
}

MonoTime EvictionPolicy::deadline(std::size_t groups_max) const {
  return empty_.size() <= groups_max ? never : empty_.next();
}

std::optional<Id> EvictionPolicy::take_empty(MonoTime time) {
  if (empty_.size() == 0 || empty_.next() > time) return std::nullopt;
  return empty_.take_due(time, 1).front();
}

std::vector<Id> EvictionPolicy::spare_replicas(const RootRegistry& registry,
                                               std::size_t count_max) {
  std::vector<Id> replicas;
  for (const auto& [id, record] : registry.records())
    if (!record.is_authoritative() && replicas.size() < count_max) replicas.push_back(id);
  return replicas;
}

std::vector<Id> EvictionPolicy::oldest_tombstones(const RootRegistry& registry, std::size_t kept,
                                                  std::size_t count_max) {
  if (registry.records().size() <= kept) return {};
  std::vector<std::pair<MonoTime, Id>> tombstones;
  for (const auto& [id, record] : registry.records())
    if (record.state.deleted() && !record.is_own() && !record.state.awaits_log_removal())
      tombstones.emplace_back(record.forget_at, id);
  if (tombstones.size() <= kept) return {};
  const std::size_t count = std::min(tombstones.size() - kept, count_max);
  std::ranges::nth_element(tombstones, tombstones.begin() + static_cast<std::ptrdiff_t>(count));
  std::vector<Id> oldest;
  oldest.reserve(count);
  for (std::size_t i = 0; i < count; ++i) oldest.push_back(tombstones[i].second);
  return oldest;
}

void EvictionPolicy::pause_scans(std::size_t records, MonoTime now) {
  scans_paused_until_ = now + std::chrono::microseconds(records);
}

}  // namespace canopy::scribe
