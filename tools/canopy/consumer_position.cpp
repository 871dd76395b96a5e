#include "canopy/consumer_position.hpp"

namespace canopy::tools {

void ConsumerPosition::printed(std::uint64_t epoch, std::uint64_t sequence) {
  if (marks_.empty() || marks_.back().output_end != output_.appended())
    marks_.push_back({output_.appended(), {}});
  marks_.back().position.set_epoch(epoch);
  marks_.back().position.set_sequence(sequence);
  commit_later();
}

void ConsumerPosition::commit_later() {
  if (std::exchange(timer_set_, true)) return;
  timer_.expires_after(std::chrono::milliseconds(200));
  timer_.async_wait([this](boost::system::error_code error) {
    if (error) return;
    timer_set_ = false;
    if (!committing_) commit_consumed();
    if (uncommitted_ || !marks_.empty()) commit_later();
  });
}

void ConsumerPosition::advance(std::uint64_t output_end) {
  for (; !marks_.empty() && marks_.front().output_end <= output_end; marks_.pop_front()) {
    *request_.header.mutable_commit()->mutable_position() = marks_.front().position;
    uncommitted_ = true;
  }
}

void ConsumerPosition::commit_consumed() {
  advance(output_.consumed());
  if (!uncommitted_ || client_.hung_up()) return;
  committing_ = true;
  client_.start(request_, [this](const control::AnswerEnvelope& answer, bool) {
    committing_ = false;
    uncommitted_ = answer.header.has_failure();
  });
}

void ConsumerPosition::finish() {
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(30);
  try {
    client_.set_reading(true);
    client_.run([this] { return !committing_; }, deadline);
    committing_ = true;
    advance(UINT64_MAX);
    if (uncommitted_) client_.ask<control::Done>(request_, deadline);
  } catch (const Failure& failure) {
    throw Failure(
        std::string("the consumer's position was not stored, so messages will be repeated: ") +
            failure.what(),
        failure);
  }
}

}  // namespace canopy::tools
