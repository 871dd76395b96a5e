// The receiving side of Scribe edges in a planned group. It merges the chunks of all stripes and
// the messages from the Scribe parent into the order in which the parent would have sent them.
//
// After the parent's first barrier, multicasts are delivered as soon as they are complete and in
// order. A message from the parent waits for the multicasts before it. A tracked multicast waits
// for the parent's barrier, so that the parent awaits the acknowledgement by then. Chunks that the
// plan does not deliver are fetched from the parent. Not thread-safe.
#pragma once

#include <functional>

#include "overlay/scribe/plan/plan_table.hpp"

namespace canopy::scribe {

class Merging {
 public:
  // Handles a message from a Scribe parent, or, without a sender, a multicast from a plan.
  using Deliver = std::function<void(PeerRef from, wire::Message& message)>;

  Merging(Environment& core, GroupTable& groups, PlanTable& table, Deliver deliver)
      : core_(core), groups_(groups), table_(table), deliver_(std::move(deliver)) {}

  // Takes a message that keeps its place among the multicasts, and delivers it in its turn.
  void on_edge_message(const Id& group, GroupPlans& plans, PeerRef from, wire::Message message);
  // The parent has answered a fetch by saying that it no longer has the chunks.
  void on_lost(GroupPlans& plans, const wire::ChunkBarrier& lost);
  // Delivers everything that is in order now.
  void advance(GroupPlans& plans);

  // Counts an arriving chunk of any group, for receives_slowly().
  void count_intake(std::size_t bytes);
  bool receives_slowly(const GroupPlans& plans) const;
  // Fetches the chunks that are overdue, and gives up on those that will not come.
  void review(GroupPlans& plans);
  // Whether a held message waits for chunks of the stream.
  static bool is_awaited(const GroupPlans& plans, const PlanStream& stream);

 private:
  bool advance_stream(GroupPlans& plans, PlanStream& stream);
  bool may_deliver_tracked(const GroupPlans& plans, const PlanStream& stream,
                           const ChunkStore::Stored& head) const;
  bool release(GroupPlans& plans, PeerRef from);
  void skip_if_dropping(GroupPlans& plans, const wire::ChunkBarrier& detached);
  void pass_barrier(GroupPlans& plans, PeerRef from, const wire::ChunkBarrier& barrier,
                    Duration held_for);
  void deliver(GroupPlans& plans, PeerRef from, wire::Message message);
  void fetch(GroupPlans& plans, PlanStream& stream);
  static void give_up(GroupPlans& plans, PlanStream& stream);

  Environment& core_;
  GroupTable& groups_;
  PlanTable& table_;
  Deliver deliver_;
  std::size_t intake_bytes_ = 0;  // The bytes of chunks since `intake_since_`.
  MonoTime intake_since_{};
  MonoTime intake_fast_at_{};  // When the chunks of all groups last added up to the minimum rate.
};

}  // namespace canopy::scribe
