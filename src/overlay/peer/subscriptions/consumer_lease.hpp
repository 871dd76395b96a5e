// Renews a subscription's lease on its consumer (gateway/durable/consumer_leases.hpp), and releases
// it when the subscriber has finished. That can be long after the log has been read, so this object
// keeps itself alive. On the overlay's thread.
#pragma once

#include "overlay/durable/client.hpp"
#include "overlay/peer/subscriptions/subscription_state.hpp"

namespace canopy::node {

class ConsumerLease : public std::enable_shared_from_this<ConsumerLease> {
 public:
  // `call` names the log, the consumer and the reader. `lost` is called if another reader takes
  // over.
  ConsumerLease(durable::Client& client, durable::Call call,
                std::weak_ptr<detail::SubscriptionState> subscription,
                std::function<void(boost::system::error_code)> lost)
      : client_(client),
        call_(std::move(call)),
        subscription_(std::move(subscription)),
        lost_(std::move(lost)),
        renewed_at_(client.now()) {}

  // Call it once, when the log has granted the lease.
  void start();

 private:
  void watch();
  void renew();

  durable::Client& client_;
  durable::Call call_;
  const std::weak_ptr<detail::SubscriptionState> subscription_;
  const std::function<void(boost::system::error_code)> lost_;
  MonoTime renewed_at_;  // `never` during a renewal, and once the lease is lost
};

}  // namespace canopy::node
