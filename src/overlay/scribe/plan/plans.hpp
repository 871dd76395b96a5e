// Relay plans: the members of a busy group share the sending. README.md explains the protocol.
//
// This class connects the parts of this folder with the rest of a Scribe node. Not thread-safe.
#pragma once

#include "overlay/scribe/plan/merging.hpp"
#include "overlay/scribe/plan/planner.hpp"

namespace canopy::scribe {

class Plans final : public PlanHooks {
 public:
  Plans(Environment& core, GroupTable& groups, FlowControl& flow, Merging::Deliver deliver);

  // These implement PlanHooks, which documents them.
  bool admits(const Group& group, const wire::Publish& publish) override {
    return planner_.admits(group, publish);
  }
  void send_chunks(const Group& group, wire::Multicast& message,
                   const wire::Publish& publish) override {
    planner_.send_chunks(group, message, publish);
    if (const PlanStream* stream =
            message.chunks ? table_.find(message.group, message.chunks.stream) : nullptr)
      watch_links(*stream);
  }
  bool carries(PeerRef child, const wire::Multicast& message) override {
    return planned_children_.carries(child, message);
  }
  void send_barriers(const Id& group, PeerRef child) override {
    planned_children_.send_barriers(group, child);
  }
  bool receives_slowly(const Id& group) override;
  bool awaits_chunks(const Id& group) override;
  bool is_stalled(const Id& group) override;
  bool is_draining(const Id& group) override;
  void describe(wire::TreeReply& reply) override;

  // Takes the message if it belongs to a plan, or must keep its place among planned multicasts.
  // Returns whether it has, in which case the message may have been moved from.
  bool receive(PeerRef from, wire::Message& message);

  void child_acknowledged(const Id& group, PeerRef child) {
    signalling_.child_acknowledged(group, child);
  }
  void child_left(const Id& group, PeerRef child);
  // The peer has failed, or its link has.
  void unreachable(PeerRef peer);
  void peer_failed(PeerRef peer) { unreachable(peer); }

  // Whether chunks have yet to leave this node, even of groups that it has left.
  bool has_backlog() const;

  void tick();
  MonoTime next_deadline() const { return table_.wake; }

 private:
  void watch_links(const PlanStream& stream);
  void on_chunk(PeerRef from, const wire::Chunk& chunk);
  void on_request(PeerRef from, const wire::ChunkRequest& request);
  bool on_edge_message(PeerRef from, wire::Message& message);
  bool review(const Id& id, GroupPlans& plans);

  Environment& core_;
  GroupTable& groups_;
  FlowControl& flow_;
  PlanTable table_;
  Relaying relaying_;
  PlannedChildren planned_children_;
  Merging merging_;
  Signalling signalling_;
  Planner planner_;
  MonoTime review_at_{};
};

}  // namespace canopy::scribe
