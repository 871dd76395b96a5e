#include "storage/topic/delivery/bridge_inbox.hpp"

#include <algorithm>

#include "storage/queue/api/bridged_message.hpp"
#include "storage/topic/message/trail.hpp"

namespace canopy::topic {

void BridgeInbox::start() {
  if (!std::exchange(running_, true)) receive();
}

void BridgeInbox::receive() {
  if (fan_out_.full()) return receive_later();
  const queue::Limits& limits = topic_.context.config.queue_limits;
  queue::ReceiveMessage request;
  request.queue = hidden_queue(topic_.name);
  request.messages_max = std::min<std::size_t>(limits.batch_entries_max, 10);
  request.wait_time_seconds = limits.wait_max.count();
  // Messages stay visible, so they keep their order if this inbox is discarded.
  request.visibility_timeout = 0;
  request.message_attribute_names = {"All"};
  topic_.journal.call(std::move(request), [this](queue::Result& result) {
    accept(get<queue::ReceiveMessageResult>(result).messages);
  });
}

void BridgeInbox::receive_later() {
  constexpr Millis pause = 50;
  topic_.host.after(pause, lifetime_.guard([this] { receive(); }));
}

void BridgeInbox::accept(std::vector<queue::Message>& batch) {
  constexpr std::size_t id_bytes_max = 40 * 36;  // four batches of UUIDs
  if (batch.empty()) return receive_later();
  queue::DeleteMessageBatch deletion{hidden_queue(topic_.name), {}};
  for (queue::Message& message : batch) {
    deletion.entries.push_back({std::to_string(deletion.entries.size()), message.receipt_handle});
    if (published_ids_.find(message.message_id) != std::string::npos) continue;
    published_ids_.insert(0, message.message_id);
    publish(message);
  }
  published_ids_.resize(std::min(published_ids_.size(), id_bytes_max));
  topic_.journal.put(record_key(Table::bridged_ids), published_ids_);
  fan_out_.commit();
  topic_.journal.commit([this, deletion = std::move(deletion)] {
    topic_.journal.call(deletion, [this](queue::Result&) { receive(); });
  });
}

void BridgeInbox::publish(queue::Message& bridged) {
  queue::MessageAttributes& attributes = bridged.message_attributes;
  Message message;
  if (const auto trail = attributes.extract(std::string(trail_header)))
    message.trail = trail.mapped().value;
  if (!may_enter(message.trail, topic_.arn)) return topic_.count_stopped(message.trail, topic_.arn);
  message.trail += trail_mark(topic_.host.full_group_name(attributes["canopy.group"].value));
  if (topic_.fifo) {
    const bool has_key = attributes.contains(queue::message_group_attribute);
    message.content.group_id =
        attributes[has_key ? queue::message_group_attribute : "canopy.publisher"].value;
    message.content.deduplication_id = bridged.message_id;
  }
  message.content.body = bridged.body;
  message.content.attributes = std::move(attributes);
  fan_out_.add(message);
  topic_.count(Count::published);
}

}  // namespace canopy::topic
