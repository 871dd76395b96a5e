// Chooses the unused states that a node gives up, so that they cannot fill its tables. Eviction
// erases them.
//
// A root keeps an empty group for a while, so that a subscriber that reconnects finds its position
// and the last message. Beyond Config::empty_groups_max, the oldest go at once. A full registry
// also gives up replicas of groups that nobody has created, which their trees can rebuild, and then
// the oldest tombstones. It never gives up a created group. No I/O and no clock. Not thread-safe.
#pragma once

#include <cstddef>
#include <optional>
#include <vector>

#include "overlay/scribe/common/deadline_set.hpp"
#include "overlay/scribe/root/root_registry.hpp"

namespace canopy::scribe {

class EvictionPolicy {
 public:
  // --- Empty groups that nobody has created ---
  bool has_empty(const Id& id) const { return empty_.contains(id); }
  void add_empty(const Id& id, MonoTime evictable_from) { empty_.schedule(id, evictable_from); }
  void remove_empty(const Id& id) { empty_.cancel(id); }
  // A message moves an empty group behind all that are evictable already.
  void note_published(const Id& id, MonoTime now);
  // When the oldest empty group has to go, or never while there are at most `groups_max`. The time
  // may be in the past. It does not depend on the clock, which advances during a tick.
  MonoTime deadline(std::size_t groups_max) const;
  // Removes and returns the oldest empty group, if it is evictable at that time.
  std::optional<Id> take_empty(MonoTime time);

  // --- A full registry ---
  // How many records one scan of the registry should free, so that scans are rare.
  static std::size_t room_wanted(std::size_t records) { return records / 16 + 1; }
  static std::vector<Id> spare_replicas(const RootRegistry& registry, std::size_t count_max);
  // The tombstones that expire first, leaving at least `kept` of those that may expire at all.
  static std::vector<Id> oldest_tombstones(const RootRegistry& registry, std::size_t kept,
                                           std::size_t count_max);
  bool may_scan(MonoTime now) const { return now >= scans_paused_until_; }
  // A scan has freed too little. The next one waits for a microsecond per record.
  void pause_scans(std::size_t records, MonoTime now);

 private:
  DeadlineSet<Id> empty_;  // Each group's deadline is the time from which it may be evicted.
  MonoTime scans_paused_until_{};
};

}  // namespace canopy::scribe
