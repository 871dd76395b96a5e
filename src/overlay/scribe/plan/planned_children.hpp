// The sending side of Scribe edges whose child is in a plan.
//
// The parent sends such a child no multicasts. It sends a barrier before any other message that
// must keep its place among them, and serves chunks that the plan has failed to deliver. It relies
// on the plan only for chunks that it has stored itself. Not thread-safe.
#pragma once

#include "overlay/scribe/plan/plan_table.hpp"

namespace canopy::scribe {

class PlannedChildren {
 public:
  PlannedChildren(Environment& core, GroupTable& groups, PlanTable& table)
      : core_(core), groups_(groups), table_(table) {}

  // These two implement PlanHooks. If carries() returns true, the child is owed a barrier, and
  // send_barriers() sends those that are owed.
  bool carries(PeerRef child, const wire::Multicast& message);
  void send_barriers(const Id& group, PeerRef child);

  // The child gets multicasts from this node again. With `detach`, it also gives up its place.
  void end(PlanStream& stream, PeerRef child, bool detach);
  // Sends the child the chunks that it misses, or tells it that they are lost.
  void on_fetch(PeerRef child, const wire::ChunkRequest& request, bool lagging);

 private:
  void send_barrier(PlanStream& stream, PeerRef child, wire::ChunkBarrier barrier);

  Environment& core_;
  GroupTable& groups_;
  PlanTable& table_;
};

}  // namespace canopy::scribe
