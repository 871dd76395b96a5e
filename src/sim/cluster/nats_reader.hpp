// Reads a subscription as the NATS listener does: through an ArrivalOrder, in which the messages of
// its route wait.
#pragma once

#include "overlay/peer/subscriptions/arrival_order.hpp"
#include "overlay/peer/subscriptions/subscription_reader.hpp"

namespace canopy::sim {

class NatsReader final : public detail::ArrivalOrder,
                         public std::enable_shared_from_this<NatsReader> {
 public:
  using ArrivalOrder::ArrivalOrder;

  // The value for JoinOptions::shared_room.
  std::shared_ptr<QueueRoom> room();
  // Takes about `bytes_max` of events, whose payloads are valid until the next call. If there are
  // none, `ready` is called once there are. It must not call back.
  std::vector<canopy::Event> read(detail::SubscriptionReader& queue, std::size_t bytes_max,
                                  std::function<void()> ready);

 private:
  void on_ready() override;

  std::vector<Arrival> taken_;
  std::function<void()> ready_;
};

}  // namespace canopy::sim
