#include "storage/queue/handlers/sending.hpp"

#include <algorithm>
#include <array>

#include <fmt/format.h>

#include "base/assert.hpp"
#include "base/crypto.hpp"
#include "base/text.hpp"
#include "storage/queue/api/md5_batch.hpp"
#include "storage/queue/format/keys.hpp"
#include "storage/queue/format/message_record.hpp"
#include "storage/queue/handlers/answers.hpp"
#include "storage/queue/state/deduplication.hpp"
#include "storage/queue/validation/batches.hpp"

namespace canopy::queue {

namespace {

Error not_for_this_kind(std::string_view parameter, std::string_view value) {
  return invalid_parameter(fmt::format(
      "Value {} for parameter {} is invalid. Reason: The request include parameter that is not "
      "valid for this queue type.",
      value, parameter));
}

Error too_long(std::string_view what_is_wrong, std::size_t bytes_max) {
  return invalid_parameter(
      fmt::format("One or more parameters {}. Reason: Message must be shorter than {} bytes.",
                  what_is_wrong, bytes_max));
}

// A topic has acknowledged its messages already, and an envelope can exceed the largest limit that
// a queue can set. So only a queue that has chosen a lower one refuses them, and never a dead
// letter. A bridge checks its payloads before it encodes them.
bool exceeds_size(const Queue& queue, const SendEntry& entry, Sender sender) {
  constexpr std::size_t default_bytes_max = QueueLimits().message_bytes_max;
  const std::size_t bytes_max = queue.settings.message_bytes_max;
  if (sender == Sender::dead_letters || sender == Sender::bridge) return false;
  if (sender == Sender::topic && bytes_max >= default_bytes_max) return false;
  return size_of(entry) > bytes_max &&
         (sender == Sender::client || published_size_of(entry) > bytes_max);
}

}  // namespace

std::optional<Error> Sending::check_fifo(const Queue& queue, const SendEntry& entry) const {
  if (!entry.group_id) return missing_parameter("MessageGroupId");
  if (!entry.deduplication_id && !queue.settings.content_based_deduplication) {
    return invalid_parameter(
        "The queue should either have ContentBasedDeduplication enabled or "
        "MessageDeduplicationId provided explicitly");
  }
  if (entry.delay_seconds.value_or(0) != 0) {
    return not_for_this_kind("DelaySeconds", std::to_string(*entry.delay_seconds));
  }
  return std::nullopt;
}

std::optional<Error> Sending::check(const Queue& queue, const SendEntry& entry,
                                    Sender sender) const {
  const Limits& limits = state_.config.limits;
  if (auto error = check_body(entry.body.view())) return error;
  if (auto error = check_message_attributes(entry.attributes, limits, sender)) return error;
  if (entry.trace_header) {
    if (auto error = check_trace_header(*entry.trace_header, limits)) return error;
  }
  if (exceeds_size(queue, entry, sender)) {
    return too_long("are invalid", queue.settings.message_bytes_max);
  }
  if (entry.delay_seconds && !limits.delay_s().contains(*entry.delay_seconds)) {
    return invalid_parameter(
        fmt::format("Value {} for parameter DelaySeconds is invalid. Reason: DelaySeconds must be "
                    ">= {} and <= {}.",
                    *entry.delay_seconds, limits.delay_s().min, limits.delay_s().max));
  }
  if (entry.group_id) {
    if (auto error = check_message_token("MessageGroupId", *entry.group_id, limits)) return error;
  }
  if (entry.deduplication_id) {
    if (!queue.fifo()) return not_for_this_kind("MessageDeduplicationId", *entry.deduplication_id);
    if (auto error =
            check_message_token("MessageDeduplicationId", *entry.deduplication_id, limits)) {
      return error;
    }
  }
  return queue.fifo() ? check_fifo(queue, entry) : std::nullopt;
}

// Of a batch, for which AWS has other words for what is missing or too long.
std::optional<Error> Sending::check_entry(const Queue& queue, const SendEntry& entry,
                                          std::size_t number, Sender sender) const {
  if (entry.body.view().empty()) {
    return missing_parameter(fmt::format("SendMessageBatchRequestEntry.{}.MessageBody", number));
  }
  if (exceeds_size(queue, entry, sender)) {
    return too_long("cannot be validated", queue.settings.message_bytes_max);
  }
  auto error = check(queue, entry, sender);
  if (error && error->code == ErrorCode::missing_parameter) {
    error->code = ErrorCode::invalid_parameter_value;
  }
  return error;
}

void Sending::add(const Queue& queue, SendEntry entry, const Caller& caller, Command& command,
                  const Md5Digest* body_md5) {
  Sent& sent = command.sent.emplace_back();
  get<command::Send>(command.body)
      .messages.push_back(make(queue, std::move(entry), caller, command.time, &sent, body_md5));
}

void Sending::describe(const SendEntry& entry, const MessageRecord& record, Sent& sent) {
  sent.id = entry.id;
  sent.message_id = record.id.to_string();
  sent.body_md5 = to_hex(bytes_of(record.body_md5));
  if (!entry.attributes.empty()) {
    sent.attributes_md5 = to_hex(bytes_of(state_.md5.of(entry.attributes)));
  }
  if (entry.trace_header) {
    const MessageAttributes system{{"AWSTraceHeader", {"String", false, *entry.trace_header}}};
    sent.system_attributes_md5 = to_hex(bytes_of(state_.md5.of(system)));
  }
}

command::NewMessage Sending::make(const Queue& queue, SendEntry entry, const Caller& caller,
                                  Millis time, Sent* sent, const Md5Digest* body_md5) {
  MessageRecord record;
  record.id = Uuid::from_random_bits(state_.random.next(), state_.random.next());
  record.body_md5 = body_md5 != nullptr ? *body_md5 : state_.md5.of(entry.body.view());
  record.sent = time;
  record.sender = caller.principal;
  // A message of a FIFO queue has no delay of its own, not even that of nothing.
  record.delay = entry.delay_seconds && !queue.fifo() ? *entry.delay_seconds * second_ms
                                                      : queue.settings.delay_ms;
  if (sent != nullptr) describe(entry, record, *sent);

  command::NewMessage message;
  message.id = record.id;
  message.due = time + record.delay;
  if (queue.fifo()) {
    if (!entry.deduplication_id)
      entry.deduplication_id = to_hex(view_of(sha256(entry.body.view())));
    message.group = *entry.group_id;
    message.deduplication = *entry.deduplication_id;
    const bool scope_is_new = time < queue.settings.scope_from;
    const bool by_group = queue.settings.deduplicate_by_group != scope_is_new;
    // A group cannot hold a line feed, so that pairs are told apart.
    if (by_group) message.deduplication += '\n' + message.group;
  } else if (entry.group_id) {
    message.lane = lane_of(*entry.group_id);
  }
  record.group_id = std::move(entry.group_id);
  record.deduplication_id = std::move(entry.deduplication_id);
  record.trace_header = std::move(entry.trace_header ? entry.trace_header : entry.trace_of_request);
  record.attributes = std::move(entry.attributes);
  record.body = std::move(entry.body);
  message.record = encode(record);
  return message;
}

Prepared Sending::prepare(SendMessage action, const Caller& caller) {
  const auto queue = state_.open(action.queue, caller, "SendMessage");
  if (!queue) return Outcome(queue.error());
  if (auto error = check(**queue, action.entry)) return Outcome(std::move(*error));
  Command command = state_.command(command::Send{(*queue)->number(), {}});
  add(**queue, std::move(action.entry), caller, command);
  return command;
}

Prepared Sending::prepare(SendMessageBatch action, const Caller& caller) {
  const auto queue = state_.open(action.queue, caller, "SendMessage");
  if (!queue) return Outcome(queue.error());
  // A topic bounds its own batches, and handles each rejected message separately.
  const bool from_topic = !caller.source_arn.empty();
  const Sender sender = !from_topic           ? Sender::client
                        : action.dead_letters ? Sender::dead_letters
                                              : Sender::topic;
  if (!from_topic) {
    if (auto error = check_batch(action, state_.config.limits)) {
      return Outcome(std::move(*error));
    }
  }
  std::size_t bytes = 0;
  for (const SendEntry& entry : action.entries) bytes += size_of(entry);
  if (!from_topic && bytes > state_.config.limits.batch_bytes_max) {
    return Outcome(
        Error{ErrorCode::batch_request_too_long,
              fmt::format("Batch requests cannot be longer than {} bytes. You have sent {} bytes.",
                          state_.config.limits.batch_bytes_max, bytes)});
  }
  Command command = state_.command(command::Send{(*queue)->number(), {}});
  command.batch = true;
  command.sent.reserve(action.entries.size());
  get<command::Send>(command.body).messages.reserve(action.entries.size());
  std::vector<std::string_view> bodies;
  bodies.reserve(action.entries.size());
  for (const SendEntry& entry : action.entries) bodies.push_back(entry.body.view());
  const std::vector<Md5Digest> digests = md5_of_each(bodies, state_.md5);
  for (std::size_t i = 0; i < action.entries.size(); ++i) {
    SendEntry& entry = action.entries[i];
    if (auto error = check_entry(**queue, entry, i + 1, sender)) {
      // The order of a FIFO queue has no gaps.
      if ((*queue)->fifo() && !from_topic) return Outcome(std::move(*error));
      command.failed.push_back({std::move(entry.id), std::move(*error)});
    } else {
      add(**queue, std::move(entry), caller, command, &digests[i]);
    }
  }
  if (!command.sent.empty()) return command;
  return Outcome(SendMessageBatchResult{{}, std::move(command.failed)});
}

std::uint64_t Sending::put(Queue& queue, const command::NewMessage& message, Millis time) {
  Counters& counters = queue.counters;
  const std::uint64_t sequence = counters.next_sequence++;
  ++counters.messages;
  if (state_.term != 0) ++queue.sent;  // and not replayed from the log
  if (message.due > time) {
    counters.delayed_until = std::max(counters.delayed_until, message.due);
    queue.delayed.add(message.due, time);
  }
  if (queue.fifo()) {
    queue.fifo_messages->add(state_.tx, sequence, message);
    if (message.due > time + queue.settings.delay_ms) {  // prepared before the delay was shortened
      queue.fifo_messages->review_delays();
      state_.delay_changed.insert(queue.number());
    }
  } else {
    const Position at{message.lane, message.due, sequence};
    state_.tx.put_unread(keys::of(keys::message, queue.number(), at),
                         std::string(message.record.view()));
    counters.grouped |= message.lane != 0;
    queue.standard_messages->added(at, message.record);
  }
  if (counters.housekeeping == 0) {
    const Millis oldest = queue.settings.retention_ms;
    const Millis ids = state_.config.limits.deduplication_ms() * 2;
    state_.schedule(queue, time + (queue.fifo() ? std::min(oldest, ids) : oldest));
  }
  state_.catalogue.touch(queue);
  state_.stir(queue.number());
  return sequence;
}

void Sending::accept(Queue& queue, const command::NewMessage& message, Millis time, Sent* sent) {
  if (!queue.fifo()) {
    put(queue, message, time);
    return;
  }
  const Deduplication ids(queue.number(), state_.config.limits.deduplication_ms());
  auto original = ids.find(state_.tx, message.deduplication, time);
  if (!original) {
    original = Original{message.id, put(queue, message, time)};
    ids.remember(state_.tx, message.deduplication, *original, time);
    queue.counters.deduplicated_at = time;
  }
  if (sent == nullptr) return;
  sent->message_id = original->id.to_string();
  sent->sequence_number = sequence_number(original->sequence);
}

Outcome Sending::apply(Command& command, command::Send& send) {
  Queue* queue = state_.find(send.queue);
  if (queue == nullptr) return queue_does_not_exist();
  const bool answers = command.sent.size() == send.messages.size();
  for (std::size_t i = 0; i < send.messages.size(); ++i) {
    accept(*queue, send.messages[i], command.time, answers ? &command.sent[i] : nullptr);
  }
  if (!answers) return Done{};
  if (!command.batch) return std::move(command.sent.front());
  return SendMessageBatchResult{std::move(command.sent), std::move(command.failed)};
}

}  // namespace canopy::queue
