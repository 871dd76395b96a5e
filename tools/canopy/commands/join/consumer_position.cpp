#include "canopy/commands/join/consumer_position.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "canopy/output/output.hpp"
#include "canopy/process/stop_signals.hpp"

namespace canopy::tools {
namespace {

constexpr std::chrono::seconds commit_time_max{30};
// This leaves time to report the failure before the program is ended.
constexpr auto commit_stop_grace = stop_time_max - std::chrono::milliseconds(500);

std::string not_stored(const Failure& cause) {
  return fmt::format("the consumer's position was not stored, so messages will be repeated: {}",
                     cause.what());
}

}  // namespace

void ConsumerPosition::printed(std::uint64_t epoch, std::uint64_t sequence) {
  pass_consumed();
  if (marks_.empty() || marks_.back().output_end != output_.appended())
    marks_.push_back({output_.appended(), {}});
  marks_.back().position = {epoch, sequence};
  commit_later();
}

std::uint64_t ConsumerPosition::message_end(std::uint64_t offset) const {
  const auto mark = std::ranges::lower_bound(marks_, offset, {}, &Mark::output_end);
  return mark == marks_.end() ? UINT64_MAX : mark->output_end;
}

void ConsumerPosition::commit_later() {
  if (std::exchange(timer_set_, true)) return;
  timer_.expires_after(std::chrono::milliseconds(200));
  timer_.async_wait([this](boost::system::error_code error) {
    if (error || finishing_) return;
    timer_set_ = false;
    pass_consumed();
    if (commits_.is_due() && !client_.hung_up()) send();
    if (!commits_.is_stored() || !marks_.empty()) commit_later();
  });
}

// A reader that has left later lines unread is probably still working on its latest one.
void ConsumerPosition::pass_consumed() {
  const std::uint64_t consumed = output_.consumed();
  const std::uint64_t limit = consumed == output_.appended() ? consumed + 1 : consumed;
  for (; !marks_.empty() && marks_.front().output_end < limit; marks_.pop_front())
    commits_.move_to(marks_.front().position);
}

void ConsumerPosition::send() {
  const StreamPosition reached = commits_.begin();
  control::StreamPosition& position = *request_.header.mutable_commit()->mutable_position();
  position.set_epoch(reached.epoch);
  position.set_sequence(reached.sequence);
  refusal_.reset();
  client_.start(request_, [this](const control::AnswerEnvelope& answer, bool) {
    if (!answer.header.has_failure()) return commits_.succeeded();
    commits_.failed();
    const control::Failure& failure = answer.header.failure();
    refusal_.emplace(failure.text(), failure.error(), failure.cause());
  });
}

void ConsumerPosition::await_answer() {
  using Clock = std::chrono::steady_clock;
  const auto deadline = Clock::now() + commit_time_max;
  const auto answered = [this] { return !commits_.is_in_flight(); };
  while (!client_.run(answered, Clock::now() + std::chrono::milliseconds(50)))
    if (Clock::now() >= deadline || stop_overdue(commit_stop_grace))
      throw Failure("timed out waiting for the storage", static_cast<unsigned>(errc::timed_out));
}

void ConsumerPosition::store() {
  const auto gives_up = [] { return stop_overdue(); };
  while (true) {
    try {
      await_answer();
      if (commits_.is_stored()) return;
      send();
      await_answer();
      if (refusal_) throw Failure(*refusal_);
      return;
    } catch (const Failure& failure) {
      if (!client_.reconnect(failure, DaemonService::groups, gives_up)) throw;
      on_offline();
    }
  }
}

void ConsumerPosition::processed(std::uint64_t epoch, std::uint64_t sequence,
                                 Client::Deadline deadline) {
  commits_.move_to({epoch, sequence});
  for (bool first = true;; first = false) {
    try {
      return store();
    } catch (const Failure& failure) {
      // The log has gone back or away. The subscription reports that, and knows where to continue.
      const auto error = static_cast<errc>(failure.code());
      if (error == errc::bad_position || error == errc::no_such_group) return;
      const bool late = deadline && std::chrono::steady_clock::now() >= *deadline;
      // Without the cause's flags, so that nobody tries to reconnect once more.
      if (!is_temporary(failure) || stop_requested() || late) throw Failure(not_stored(failure));
      if (first) complain(fmt::format("cannot commit: {}; trying again", failure.what()));
      client_.pause();
    }
  }
}

void ConsumerPosition::finish() {
  finishing_ = true;
  pass_consumed();
  try {
    client_.set_reading(true);
    store();
  } catch (const Failure& failure) {
    throw Failure(not_stored(failure), failure);
  }
}

}  // namespace canopy::tools
