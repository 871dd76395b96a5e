// Lists a group's publishers in its replicated state. If the root dies, its successor asks them
// what they have published, and so knows whether anything can be missing (../recovery/README.md).
//
// Only this class writes GroupState::publishers of a group that this node serves. It has no other
// state, so it is made for each call. Not thread-safe.
#pragma once

#include "overlay/scribe/root/keeping.hpp"
#include "overlay/scribe/root/root_states.hpp"
#include "overlay/scribe/state/group_table.hpp"

namespace canopy::scribe {

class LazyRecovery;

class PublisherLists {
 public:
  PublisherLists(Environment& core, GroupTable& table, RootStates& states, Keeping& keeping,
                 LazyRecovery& recovery)
      : core_(core), table_(table), states_(states), keeping_(keeping), recovery_(recovery) {}

  // This root is about to serve a publish, which may then have to wait.
  void add(const Id& id, PeerRef publisher);
  bool delays_publishes(const Id& id) const;
  // Brings the list up to date with the ledger. Peers that live stay listed, except `ended`.
  void update(const Id& id, PeerRef next = {}, PeerRef ended = {});
  void remove(PeerRef ended);
  // Another root has served the group beside this one.
  void add_rival(const Group& group, const wire::GroupState& theirs);
  // This node begins to serve without a handover.
  void take_over(const Group& group, const Id& id, const RootRecord& record);
  // `root_since` is what Group::root_since was before the handover.
  void inherit(Group& group, PeerRef from, const wire::GroupState& state, MonoTime root_since);

 private:
  Environment& core_;
  GroupTable& table_;
  RootStates& states_;
  Keeping& keeping_;
  LazyRecovery& recovery_;
};

}  // namespace canopy::scribe
