// What the parts that send multicasts need from relay plans (scribe/plan/README.md). The
// plans are built on top of those parts, which therefore reach them only through this interface, as
// GroupTable::plans. Not thread-safe.
#pragma once

#include "overlay/wire/scribe_messages.hpp"

namespace canopy::scribe {

class Group;

class PlanHooks {
 public:
  // --- At the root ---
  // Starts a plan if the publish makes the group busy. Returns false while a plan is being
  // prepared, so that the publish has to wait.
  virtual bool admits(const Group& group, const wire::Publish& publish) = 0;
  // If the group has a plan, sends the message through it and sets Multicast::chunks.
  virtual void send_chunks(const Group& group, wire::Multicast& message,
                           const wire::Publish& publish) = 0;

  // --- At every tree node ---
  // Whether the child gets the message through a plan, so that its parent must not send it.
  virtual bool carries(PeerRef child, const wire::Multicast& message) = 0;
  // Makes whatever is sent to the child next wait for the messages that a plan carries.
  virtual void send_barriers(const Id& group, PeerRef child) = 0;
  // Whether this node has long been waiting for chunks that arrive below the minimum rate.
  virtual bool receives_slowly(const Id& group) = 0;
  // Whether a plan has yet to deliver multicasts that are known to exist.
  virtual bool awaits_chunks(const Id& group) = 0;
  // Whether messages from the parent have been waiting for chunks for a heartbeat interval.
  virtual bool is_stalled(const Id& group) = 0;
  // Whether the relays of a plan that has ended are still delivering it.
  virtual bool is_draining(const Id& group) = 0;
  // Adds the plan and this node's sources to the reply.
  virtual void describe(wire::TreeReply& reply) = 0;

 protected:
  ~PlanHooks() = default;
};

}  // namespace canopy::scribe
