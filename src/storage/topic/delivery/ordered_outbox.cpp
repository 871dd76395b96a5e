#include "storage/topic/delivery/ordered_outbox.hpp"

namespace canopy::topic {

OrderedOutbox::OrderedOutbox(Topic& topic, std::uint64_t id, Send send, Settle settle)
    : Outbox(topic, id, topic.context.backlog_batches, std::move(settle)), send_(std::move(send)) {}

void OrderedOutbox::start(const Slot& slot) {
  constexpr std::size_t batch_max = 256;
  take(failing() ? 1 : batch_max, [this, slot](std::vector<Backlog::Entry>& entries) {
    sending_ = std::move(entries);
    std::vector<Delivery> deliveries;
    deliveries.reserve(sending_.size());
    for (const Backlog::Entry& entry : sending_) deliveries.push_back(entry.delivery);
    send_(
        std::move(deliveries),
        lifetime_.guard([this, slot](const std::vector<Attempt>& attempts) { finish(attempts); }));
  });
}

void OrderedOutbox::finish(const std::vector<Attempt>& attempts) {
  const RetryPolicy policy = RetryPolicy::for_queues();
  const Millis delay_max = policy.max_delay_s * second_ms;
  const Millis now = topic_.host.now();
  const std::vector<Backlog::Entry> entries = std::exchange(sending_, {});
  std::size_t retried = 0;
  for (std::size_t i = 0; i < entries.size(); ++i) {
    // Only the first delivery is probed, so age stands in for each one's number of retries.
    const bool expired = topic_.host.age(entries[i].delivery.time) > policy.retries * delay_max;
    if (attempts[i].verdict != Attempt::retry || expired) {
      settle(entries[i], attempts[i]);
    } else {
      backlog_.put_back(entries[i].key);
      ++retried;
    }
  }
  topic_.count(Count::retried, retried);
  failures_ = retried == 0 ? 0 : failures_ + 1;
  if (failing()) paused_until_ = now + jittered(policy.delay(failures_ + 1).value_or(delay_max));
  poll();
}

}  // namespace canopy::topic
