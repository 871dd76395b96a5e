// Posts a backlog to an HTTP endpoint, with the retries and the throttle of its delivery policy.
//
// Each success allows one more concurrent request. Failures of several messages in a row go back to
// one, so an endpoint that hangs holds a single connection, and then suspend the endpoint; its
// messages wait without using up their retries. Only the first attempt at a message counts as such
// a failure, because a healthy endpoint may refuse one message again and again.
#pragma once

#include "storage/queue/api/rate_limit.hpp"
#include "storage/topic/delivery/outbox.hpp"

namespace canopy::topic {

class HttpOutbox final : public Outbox {
 public:
  // The subscription must outlive the outbox.
  HttpOutbox(Topic& topic, std::uint64_t id, const Subscription& subscription, Settle settle);

  void add(const Delivery& delivery) override { backlog_.add(delivery, delivery.time); }

 private:
  bool has_capacity() const override;
  void start(const Slot& slot) override;
  void attempt(const Backlog::Entry& entry, const DeliveryPolicy& policy, const Slot& slot);
  void finish(Backlog::Entry entry, const Attempt& attempt);
  void note_failure(const std::string& reason);
  HttpPost request_for(const Delivery& delivery, const DeliveryPolicy& policy) const;

  const Subscription& subscription_;
  std::size_t window_ = 1;
  std::size_t in_flight_ = 0;
  queue::RateLimit tolerated_failures_;
  double throttled_until_ = 0;  // in milliseconds
};

}  // namespace canopy::topic
