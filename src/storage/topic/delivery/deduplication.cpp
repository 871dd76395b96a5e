#include "storage/topic/delivery/deduplication.hpp"

namespace canopy::topic {

std::string Deduplication::period_key(Millis time) const {
  return record_key(Table::deduplication, {static_cast<std::uint64_t>(time - time % window())});
}

std::string Deduplication::scoped_id(const Message& message) const {
  const queue::SendEntry& content = message.content;
  if (topic_.attribute("FifoThroughputScope") != "MessageGroup") return *content.deduplication_id;
  return *content.deduplication_id + ' ' + *content.group_id;
}

void Deduplication::publish(std::vector<Message> messages, Done done) {
  const Millis now = last_use_ = topic_.host.now();
  queue::ReadRecords lookup;
  for (const Message& message : messages)
    for (const Millis time : {now - window(), now})
      lookup.keys.push_back(period_key(time) + scoped_id(message));
  auto on_read = [this, now, messages = std::move(messages),
                  done = std::move(done)](queue::Records& read) mutable {
    Originals stored;
    for (const queue::Record& record : read.records)
      if (Original original = Codec<Original>::decode(record.value); original.time + window() > now)
        stored[record.key.substr(period_key(now).size())] = std::move(original);
    for (Message& message : messages) publish_one(message, stored, now);
    fan_out_.commit();
    done(messages);
  };
  topic_.journal.read(std::move(lookup), std::move(on_read));
  schedule_cleanup();
}

void Deduplication::publish_one(Message& message, const Originals& stored, Millis now) {
  const std::string id = scoped_id(message);
  const Originals& known = stored.contains(id) ? stored : uncommitted_;
  if (const auto found = known.find(id); found != known.end()) {
    message.id = found->second.id;
    message.number = found->second.number;
    return topic_.count(Count::duplicates);
  }
  fan_out_.add(message);
  topic_.count(Count::published);
  const Original& original = uncommitted_[id] = {message.id, message.number, now};
  topic_.journal.put(period_key(now) + id, encode(original));
  topic_.journal.commit([this, id] { uncommitted_.erase(id); });
}

void Deduplication::schedule_cleanup() {
  if (std::exchange(cleanup_scheduled_, true)) return;
  topic_.host.after(2 * window(), lifetime_.guard([this] {
    const std::string first_kept = period_key(topic_.host.now() - window());
    topic_.journal.erase_range(record_key(Table::deduplication), first_kept);
    topic_.journal.commit();
    cleanup_scheduled_ = false;
    if (period_key(last_use_) >= first_kept) schedule_cleanup();
  }));
}

}  // namespace canopy::topic
