// Carries the work that subscriptions give up to delivery::Handbacks, and logs what is discarded.
//
// Runs on the overlay's thread. Subscriptions may hand back work from any thread, and after this
// object has gone.
#pragma once

#include "base/text/log_rate.hpp"
#include "overlay/delivery/handbacks.hpp"
#include "overlay/peer/common/host.hpp"
#include "overlay/peer/subscriptions/subscription_state.hpp"

namespace canopy::node {

class WorkReturns {
 public:
  using State = detail::SubscriptionState;

  WorkReturns(delivery::Handbacks& handbacks, peer::Host& host);

  // Lets a new subscription hand its work back through this object.
  void watch(const std::shared_ptr<State>& subscription);
  // Offers the work of all subscriptions to other members. `done` is as in Handbacks::depart().
  void depart(Duration time_max, std::function<void()> done);
  // The node has stopped. Later work is discarded, and logged by the thread that gives it up.
  void close();

 private:
  void add(const State& subscription, const State::Handback& work);

  delivery::Handbacks& handbacks_;
  peer::Host& host_;
  const std::shared_ptr<std::atomic<bool>> closed_ = std::make_shared<std::atomic<bool>>();
  std::vector<std::weak_ptr<State>> subscriptions_;
  std::size_t sweep_at_ = 0;  // At this size, the list is cleared of destroyed subscriptions.
  bool departing_ = false;
  LogRate log_;
};

}  // namespace canopy::node
