#include "storage/topic/delivery/registry.hpp"

#include <algorithm>

#include <fmt/format.h>

namespace canopy::topic {

namespace {

// The attributes apply to the messages that bridges put into the queue.
queue::CreateQueue hidden_queue_creation(const Topic& topic) {
  const queue::Limits& limits = topic.context.config.queue_limits;
  return {hidden_queue(topic.name),
          {{"MaximumMessageSize", std::to_string(topic.limits.message_bytes_max)},
           {"MessageRetentionPeriod", std::to_string(limits.retention_max.count())}},
          {}};
}

}  // namespace

void Registry::open(const TopicName& name, bool create, OnOpened done) {
  Entry& entry = entries_[name.arn()];
  if (entry.ready) return done(entry.topic.get());
  entry.waiting.push_back({create, std::move(done)});
  if (entry.topic) return;
  entry.topic = std::make_unique<ActiveTopic>(
      context_, name, [this, name, &entry] { discard(name, *entry.topic->journal.failure()); });
  load(entry, create);
}

void Registry::load(Entry& entry, bool create) {
  ActiveTopic& topic = *entry.topic;
  const Task read = [this, &entry] {
    entry.topic->load([this, &entry] {
      unsettled_.erase(entry.topic->arn);
      entry.ready = true;
      for (Waiter& waiter : std::exchange(entry.waiting, {}))
        open(entry.topic->name, waiter.create, std::move(waiter.done));
    });
  };
  if (create)
    topic.journal.call(hidden_queue_creation(topic), [read](queue::Result&) { read(); });
  else if (unsettled_.contains(topic.arn))
    topic.journal.commit(read);  // an empty write, which takes effect after all earlier ones
  else
    read();
}

void Registry::discard(const TopicName& name, const queue::Error& error) {
  Entry entry = std::move(entries_.extract(name.arn()).mapped());
  const bool missing = error.code == queue::ErrorCode::queue_does_not_exist;
  const bool was_in_use = entry.ready || entry.topic->exists();
  if (missing)
    unsettled_.erase(name.arn());
  else if (was_in_use)
    unsettled_.insert(name.arn());
  if (was_in_use || !missing) on_discard();
  entry.topic.reset();
  for (Waiter& waiter : entry.waiting) {
    if (!missing)
      waiter.done(error);
    else if (waiter.create)
      open(name, true, std::move(waiter.done));
    else
      waiter.done(static_cast<ActiveTopic*>(nullptr));
  }
}

void Registry::remove(ActiveTopic& topic, Task done) {
  entries_.at(topic.arn).ready = false;
  const auto on_deleted = [&topic, done = std::move(done)](queue::Result&) {
    if (const std::uint64_t waiting = topic.fan_out.jobs() + topic.outboxes.backlog_size()) {
      topic.count(Count::discarded, waiting);
      topic.host.warn(fmt::format("discarded {} undelivered messages, because {} was deleted",
                                  waiting, topic.arn));
    }
    topic.journal.fail({queue::ErrorCode::queue_does_not_exist, {}});
    done();
  };
  topic.fan_out.after_current_jobs([&topic, on_deleted] {
    topic.journal.confirm([&topic, on_deleted] {
      topic.journal.call(queue::DeleteQueue{hidden_queue(topic.name)}, on_deleted);
    });
  });
}

void Registry::for_each(const std::string& first_arn,
                        const std::function<bool(ActiveTopic&)>& visit) const {
  for (auto next = entries_.lower_bound(first_arn); next != entries_.end(); ++next) {
    const Entry& entry = next->second;
    if (entry.ready && entry.topic->exists() && !visit(*entry.topic)) return;
  }
}

}  // namespace canopy::topic
