// Keeps the states of created and deleted groups on their keepers (replica_placement.hpp) without
// the help of a root. An idle group may have none, and a deleted one never has.
//
// Every holder sends a state to the keepers that it does not know to have it, whenever the ring
// changes and before it departs. A node that is no longer a holder stops once they have confirmed
// it. Nothing is sent while the ring and the states stay the same. Not thread-safe.
#pragma once

#include "overlay/scribe/root/root_states.hpp"

namespace canopy::scribe {

class ReplicaRepair {
 public:
  ReplicaRepair(Environment& core, RootStates& states) : core_(core), states_(states) {}

  void ring_changed() { ++ring_version_; }

  // Roots calls these in each of its passes over all records.
  void begin_review();
  void review(const Id& id, RootRecord& record);
  void end_review();

  // For a departing node, which makes no more reviews.
  void pass_all_on();

  // The group's root has sent the record's state, and sends it to the other keepers too.
  void rely_on_root(RootRecord& record);

  // Whether the keepers have the state, and this node is not one of them.
  bool may_forget(const RootRecord& record) const;
  // Whether the peer is a new lasting leaf whose copies may not all be queued yet.
  bool awaits_review(PeerRef peer) const;

 private:
  struct Review {
    wire::Peers leaves;  // The lasting leaves when the review began.
    std::uint32_t under_replicated = 0;
    std::uint32_t overdue = 0;
  };

  void pass_on(const Id& id, RootRecord& record);
  void count_shortage(const Id& id, RootRecord& record);

  Environment& core_;
  RootStates& states_;
  std::uint32_t ring_version_ = 1;  // It starts above 0, which RootRecord::placed_in uses for none.
  Review review_;                   // The review that is under way.
  wire::Peers reviewed_leaves_;     // The leaves of the last complete review.
};

}  // namespace canopy::scribe
