#include "storage/topic/delivery/queue_delivery.hpp"

#include <fmt/format.h>

namespace canopy::topic {

namespace {

// A missing queue or policy can be supplied, so the message waits, unless it has another place to
// go.
Attempt failed_attempt(const queue::Error& error, QueueRole role) {
  using enum queue::ErrorCode;
  const bool waits = role != QueueRole::subscriber_with_dead_letters &&
                     (error.code == queue_does_not_exist || error.code == access_denied);
  const bool is_final =
      queue::info(error.code).sender_fault && error.code != request_throttled && !waits;
  return {is_final ? Attempt::failed : Attempt::retry, error.message};
}

std::vector<Attempt> attempts_of(const queue::Outcome& outcome, std::size_t count, QueueRole role) {
  std::vector<Attempt> attempts(count, outcome ? Attempt() : failed_attempt(outcome.error(), role));
  if (const auto* result = outcome ? get_if<queue::SendMessageBatchResult>(&*outcome) : nullptr)
    for (const queue::BatchFailure& failure : result->failed)
      attempts.at(std::stoul(failure.id)) = failed_attempt(failure.error, role);
  return attempts;
}

queue::Caller caller_of(const Topic& topic) {
  queue::Caller caller{{}, "sns.amazonaws.com"};
  caller.secure_transport = true;
  caller.source_arn = topic.arn;
  return caller;
}

}  // namespace

void check_queue(const Topic& topic, const queue::QueueName& target,
                 std::function<void(const std::string&)> done) {
  // Reading no records needs the right to send, and has no effect.
  topic.host.call_gateway(
      caller_of(topic), queue::ReadRecords{.queue = target},
      [name = target.name, arn = topic.arn, done = std::move(done)](const queue::Outcome& outcome) {
        if (!outcome && outcome.error().code == queue::ErrorCode::queue_does_not_exist)
          return done(fmt::format("the queue '{}' does not exist", name));
        if (!outcome && outcome.error().code == queue::ErrorCode::access_denied)
          return done(fmt::format(
              "the policy of the queue '{}' does not admit the topic: its Policy attribute must "
              "allow sqs:SendMessage to the service sns.amazonaws.com for the aws:SourceArn {}",
              name, arn));
        done({});
      });
}

void send_to_queue(Topic& topic, const queue::QueueName& target,
                   std::vector<queue::SendEntry> entries, OnAttempts done, QueueRole role) {
  const std::size_t count = entries.size();
  for (std::size_t i = 0; i < count; ++i) {
    entries[i].id = std::to_string(i);
    if (topic.fifo && !is_fifo(target))
      entries[i].group_id = entries[i].deduplication_id = std::nullopt;
  }
  topic.host.call_gateway(
      caller_of(topic),
      queue::SendMessageBatch{target, std::move(entries), role == QueueRole::dead_letters},
      [count, role, done = std::move(done)](const queue::Outcome& outcome) {
        done(attempts_of(outcome, count, role));
      });
}

}  // namespace canopy::topic
