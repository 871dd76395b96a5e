// The interface through which a subscription that spans many groups, such as a pattern, shares the
// node's memberships. Memberships calls it on the overlay's thread, and must not be called back
// from within these functions, except to pass messages on.
#pragma once

#include <span>

#include "overlay/peer/subscriptions/follower.hpp"

namespace canopy::node {

class GroupObserver {
 public:
  // The subscriptions whose queues take part in the flow control of each observed group.
  virtual std::span<Follower> followers() = 0;
  // Whether it has a right of its own to the group, whichever token the node has joined with.
  virtual bool may_observe(const Id& group) const = 0;
  virtual const std::string& token() const = 0;

  // Reports the result of Memberships::observe().
  virtual void joined(const Id& group, boost::system::error_code error) = 0;
  // A batch has come through an observed group. `run` has its messages (message_run.hpp).
  virtual void received(const wire::Multicast& multicast, const Message& run) = 0;
  // A named batch has come through the pattern's own tree.
  virtual void received_named(const wire::Multicast& message) = 0;
  virtual void lost(const Id& group, const Lost& lost) = 0;
  // The observation has ended without a call of Memberships::stop_observing().
  virtual void detached(const Id& group) = 0;

 protected:
  ~GroupObserver() = default;
};

}  // namespace canopy::node
