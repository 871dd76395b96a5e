#include "storage/topic/delivery/active_topic.hpp"

namespace canopy::topic {

void ActiveTopic::load_from(std::string key, Task done) {
  constexpr std::size_t page_records = 1'000;
  constexpr std::size_t page_bytes = std::size_t{1} << 20;
  auto on_read = [this, done = std::move(done)](queue::Records& page) {
    for (const queue::Record& record : page.records) restore_record(record);
    if (!page.next.empty()) return load_from(page.next, done);
    outboxes.resume();
    fan_out.poll();
    if (fifo) deduplication.schedule_cleanup();
    if (definition().bridged) inbox.start();
    done();
  };
  journal.read({std::move(key), record_key(Table::backlog), page_records, page_bytes},
               std::move(on_read));
}

void ActiveTopic::restore_record(const queue::Record& record) {
  const std::string& value = record.value;
  switch (static_cast<Table>(record.key.front())) {
    case Table::counter: return journal.restore_number(Codec<std::uint64_t>::decode(value));
    case Table::definition: return restore(Codec<Definition>::decode(value));
    case Table::subscription: {
      Subscription subscription;
      static_cast<SubscriptionRecord&>(subscription) = Codec<SubscriptionRecord>::decode(value);
      subscription.read_settings();
      restore(std::move(subscription));
      return;
    }
    case Table::backlog_size:
      return outboxes.restore(key_number(record.key), Codec<std::uint64_t>::decode(value));
    case Table::bridged_ids: return inbox.restore(value);
    case Table::signing_key: signing_key = value; return;
    case Table::job: return fan_out.restore(record);
    default: return;  // a table of a later version
  }
}

void ActiveTopic::remove_subscription(const Subscription& subscription) {
  outboxes.discard(subscription);
  erase(subscription.number);
  journal.commit();
}

void ActiveTopic::remove_expired_subscriptions() {
  const auto& all = subscriptions().all();
  if (all.size() == subscriptions().count(Subscription::State::confirmed)) return;
  const Millis now = host.now();
  for (auto next = all.begin(); next != all.end();) {
    const Subscription& subscription = (next++)->second;
    if (subscription.state != Subscription::State::confirmed && subscription.token_expiry <= now)
      remove_subscription(subscription);
  }
}

}  // namespace canopy::topic
