// Erases unused states and their trees, and so keeps the registry within its limit. EvictionPolicy
// chooses them. A part of a Scribe node. Not thread-safe.
#pragma once

#include "overlay/scribe/root/eviction_policy.hpp"
#include "overlay/scribe/root/keeping.hpp"
#include "overlay/scribe/root/root_states.hpp"
#include "overlay/scribe/state/group_table.hpp"

namespace canopy::scribe {

class Tree;

class Eviction {
 public:
  Eviction(Environment& core, GroupTable& table, Tree& tree, RootStates& states, Keeping& keeping)
      : core_(core), table_(table), tree_(tree), states_(states), keeping_(keeping) {}

  // --- Empty groups that nobody has created ---
  // Unless the group's subscribers have `left`, they are given time to come back.
  void note_empty(const Id& id, bool left);
  // A group without members has had a message, and so starts its time again.
  void note_published(const Id& id);
  void note_in_use(const Id& id) { policy_.remove_empty(id); }
  // Forgets the first group that may go at that time. Returns false if there is none.
  bool evict_empty_group(MonoTime time);
  // When the next one is due.
  MonoTime deadline() const;

  // --- The registry ---
  RootRecord* store(const wire::GroupState& state);
  void forget(const Id& id);
  void forget_empty_group(const Id& id);
  void forget_replicas(PeerRef root, const std::vector<Id>& groups);
  void forget_oldest_deletions(std::size_t kept, std::size_t count_max);

 private:
  RootRegistry& registry() { return states_.registry(); }
  void make_room();

  Environment& core_;
  GroupTable& table_;
  Tree& tree_;
  RootStates& states_;
  Keeping& keeping_;
  EvictionPolicy policy_;
};

}  // namespace canopy::scribe
