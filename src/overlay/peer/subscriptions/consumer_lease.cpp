#include "overlay/peer/subscriptions/consumer_lease.hpp"

#include "overlay/durable/calls.hpp"

namespace canopy::node {

void ConsumerLease::start() {
  client_.readers[{durable::group_of(call_), call_.consumer()}] = call_.reader();
  watch();
}

void ConsumerLease::watch() {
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

void ConsumerLease::renew() {
  renewed_at_ = never;
  client_.call(call_, [self = shared_from_this()](durable::Answer&& answer) {
    if (durable::cause_of(answer) == ErrorCause::consumer_in_use)
      return self->lost_(durable::error_code_of(answer));
    self->renewed_at_ = self->client_.now();
  });
}

}  // namespace canopy::node
