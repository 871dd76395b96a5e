// The publishes of one connection. It limits those in flight, divides the daemon's answers into
// outcomes, and keeps each message to be sent again until its outcome is final. No I/O.
#pragma once

#include "node/client/connection/publish_backlog.hpp"
#include "node/client/connection/request_window.hpp"
#include "overlay/wire/control_messages.hpp"

namespace canopy::client {

// Of consecutive messages.
struct PublishOutcome {
  std::uint64_t number;
  std::uint32_t count;
  const control::Published& first;
  const control::Failure* failure;  // null after a success
};

class PublishPipeline : public PublishBacklog {
 public:
  struct Flight {
    std::uint64_t number = 0;
    std::uint32_t count = 0;
    RequestWindow::Ticket ticket;
  };

  explicit PublishPipeline(const RequestWindow& window) : window_(window) {}
  const RequestWindow& window() const noexcept { return window_; }

  Flight start(std::uint64_t number, const wire::Batch& batch, MonoTime now) {
    sent(number, batch);
    return {number, batch.count, window_.sent(batch.body.size(), now)};
  }

  // Calls `retries` with each new outcome while its messages are still in flight. If that returns
  // false, they leave the pipeline and `settled` is called.
  void on_answer(const Flight& flight, const control::Answer& answer, bool more, MonoTime now,
                 const auto& retries, const auto& settled) {
    if (!more) window_.answered(flight.ticket, now);
    const auto decide = [&](std::uint32_t offset, std::uint32_t count, const auto& source) {
      const PublishOutcome outcome{flight.number + offset, count, source.published(),
                                   source.has_failure() ? &source.failure() : nullptr};
      if (!is_in_flight(outcome.number, count)) return;
      if (retries(outcome)) return retry(outcome.number, count);
      settle(outcome.number, count);
      settled(outcome);
    };
    if (!answer.has_batch_outcome()) return decide(0, flight.count, answer);
    const control::BatchOutcome& part = answer.batch_outcome();
    if (part.indices().empty()) return decide(part.offset(), part.count(), part);
    control::BatchOutcome next = part;
    for (const std::uint32_t index : part.indices()) {
      decide(index, 1, next);
      if (next.has_failure()) continue;
      control::Published& result = *next.mutable_published();
      if (result.id().sequence() != 0)
        result.mutable_id()->set_sequence(result.id().sequence() + 1);
      if (result.epoch() != 0) result.set_position(result.position() + 1);
    }
  }

  // Calls `unconfirmed` with the number and the count of each run of messages that was in flight.
  void on_disconnected(const auto& unconfirmed) {
    for_each_in_flight(unconfirmed);
    retry_all();
    window_.clear();
  }

 private:
  RequestWindow window_;
};

}  // namespace canopy::client
