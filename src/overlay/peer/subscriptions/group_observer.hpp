// The interface through which the subscriptions to a pattern share this node's membership of the
// pattern's tree. Memberships calls it on the overlay's thread, and must not be called back from
// within these functions, except to pass messages on.
#pragma once

#include <span>

#include "overlay/peer/subscriptions/follower.hpp"

namespace canopy::node {

class GroupObserver {
 public:
  // The subscriptions whose queues take part in the tree's flow control.
  virtual std::span<Follower> followers() = 0;

  // Reports the result of Memberships::observe(). An error also reports the membership's end.
  virtual void joined(boost::system::error_code error) = 0;
  // A named batch has come through the tree.
  virtual void received(const wire::Multicast& message) = 0;
  virtual void lost(const Lost& lost) = 0;

 protected:
  ~GroupObserver() = default;
};

}  // namespace canopy::node
