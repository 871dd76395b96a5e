// Delivers a backlog to a queue or group in order, one batch at a time. A failure delays the whole
// backlog according to RetryPolicy::for_queues().
#pragma once

#include "storage/topic/delivery/outbox.hpp"

namespace canopy::topic {

class OrderedOutbox final : public Outbox {
 public:
  using Send = std::function<void(std::vector<Delivery>, OnAttempts)>;

  OrderedOutbox(Topic& topic, std::uint64_t id, Send send, Settle settle);

  void add(const Delivery& delivery) override { backlog_.add(delivery, 0); }

 private:
  bool has_capacity() const override { return sending_.empty(); }
  void start(const Slot& slot) override;
  void finish(const std::vector<Attempt>& attempts);

  const Send send_;
  std::vector<Backlog::Entry> sending_;
};

}  // namespace canopy::topic
