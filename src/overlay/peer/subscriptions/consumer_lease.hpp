// Renews a subscription's lease on its consumer (gateway/durable/consumer_leases.hpp), and releases
// it when the subscriber has finished. That can be long after the log has been read, so this object
// keeps itself alive. On the overlay's thread.
#pragma once

#include "overlay/durable/calls.hpp"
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
  void start() {
    client_.readers[{durable::group_of(call_), call_.consumer()}] = call_.reader();
    watch();
  }

 private:
  void watch() {
    constexpr Duration check_interval = std::chrono::milliseconds(50);
    if (const auto subscription = subscription_.lock();
        !subscription || subscription->is_finished()) {
      const auto known = client_.readers.find({durable::group_of(call_), call_.consumer()});
      if (known != client_.readers.end() && known->second == call_.reader())
        client_.readers.erase(known);
      call_.set_kind(durable::Call::RELEASE_LEASE);
      return client_.call_once(call_, [](durable::Answer&&) {});  // otherwise the lease expires
    }
    if (renewed_at_ <= client_.now() - durable::consumer_lease_time / 5) renew();
    client_.after(check_interval, [self = shared_from_this()] { self->watch(); });
  }

  void renew() {
    renewed_at_ = never;
    client_.call(call_, [self = shared_from_this()](durable::Answer&& answer) {
      if (durable::cause_of(answer) == ErrorCause::consumer_in_use)
        return self->lost_(durable::error_code_of(answer));
      self->renewed_at_ = self->client_.now();
    });
  }

  durable::Client& client_;
  durable::Call call_;
  const std::weak_ptr<detail::SubscriptionState> subscription_;
  const std::function<void(boost::system::error_code)> lost_;
  MonoTime renewed_at_;  // `never` during a renewal, and once the lease is lost
};

}  // namespace canopy::node
