#include "topic/delivery/queue_delivery.hpp"

namespace canopy::topic {

namespace {

Attempt failed_attempt(const queue::Error& error) {
  const bool is_final =
      queue::info(error.code).sender_fault && error.code != queue::ErrorCode::request_throttled;
  return {is_final ? Attempt::failed : Attempt::retry, error.message};
}

std::vector<Attempt> attempts_of(const queue::Outcome& outcome, std::size_t count) {
  std::vector<Attempt> attempts(count, outcome ? Attempt() : failed_attempt(outcome.error()));
  if (const auto* result =
          outcome ? std::get_if<queue::SendMessageBatchResult>(&*outcome) : nullptr)
    for (const queue::BatchFailure& failure : result->failed)
      attempts.at(std::stoul(failure.id)) = failed_attempt(failure.error);
  return attempts;
}

}  // namespace

void send_to_queue(Topic& topic, const queue::QueueName& target,
                   std::vector<queue::SendEntry> entries, OnAttempts done) {
  const std::size_t count = entries.size();
  for (std::size_t i = 0; i < count; ++i) {
    entries[i].id = std::to_string(i);
    if (topic.fifo && !is_fifo(target))
      entries[i].group_id = entries[i].deduplication_id = std::nullopt;
  }
  queue::Caller caller{{}, "sns.amazonaws.com"};
  caller.secure_transport = true;
  caller.source_arn = topic.arn;
  topic.host.call_gateway(std::move(caller), queue::SendMessageBatch{target, std::move(entries)},
                          [count, done = std::move(done)](const queue::Outcome& outcome) {
                            done(attempts_of(outcome, count));
                          });
}

}  // namespace canopy::topic
