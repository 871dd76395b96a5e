// Posts a backlog to an HTTP endpoint, with the retries and the throttle of its delivery policy.
//
// Each success allows one more concurrent request. Failures of several messages in a row go back to
// one, so an endpoint that hangs holds a single connection, and then suspend the endpoint; its
// messages wait without using up their retries. Only the first attempt at a message counts as such
// a failure, because a healthy endpoint may refuse one message again and again.
//
// It may also refuse a run of messages. So a failing endpoint is probed with the newest message,
// once before a suspension and then at intervals. A success ends the suspension, and a failed probe
// uses up no retry. FIFO topics have no HTTP subscribers, so the order is free.
#pragma once

#include "storage/queue/api/rate_limit.hpp"
#include "storage/topic/delivery/outbox.hpp"

namespace canopy::topic {

class HttpOutbox final : public Outbox {
 public:
  // The subscription must outlive the outbox.
  HttpOutbox(Topic& topic, std::uint64_t id, const Subscription& subscription, Settle settle);

  void add(const Delivery& delivery) override { backlog_.add(delivery, delivery.time, true); }

 private:
  bool has_capacity() const override;
  Millis earliest_start() const override;
  void start(const Slot& slot) override;
  void attempt(const Backlog::Entry& entry, const DeliveryPolicy& policy, const Slot& slot);
  void post(const Backlog::Entry& entry, const DeliveryPolicy& policy, const Slot& slot,
            bool probe);
  void finish(Backlog::Entry entry, const Attempt& attempt, bool probe);
  void retry(Backlog::Entry entry, const Attempt& attempt);
  void note_response();
  void note_failure(const std::string& reason);
  // The time from which a probe may start, if one is needed and there is a message for it.
  std::optional<Millis> next_probe() const;
  void postpone_probe();
  bool is_overdue(const Delivery& delivery) const;
  HttpPost request_for(const Delivery& delivery, const DeliveryPolicy& policy) const;

  const Subscription& subscription_;
  std::size_t window_ = 1;
  std::size_t in_flight_ = 0;
  queue::RateLimit tolerated_failures_;
  double throttled_until_ = 0;  // in milliseconds
  Millis no_probe_until_ = 0;
  Millis last_response_ = 0;  // that did not ask for a retry
};

}  // namespace canopy::topic
