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

void ConsumerPosition::printed(const StreamPosition& position) {
  pass_consumed();
  if (marks_.empty() || marks_.back().output_end != output_.appended())
    marks_.push_back({output_.appended(), {}});
  marks_.back().position = position;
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
    if (!commits_->will_retry()) commits_->store();
    if (!commits_->is_stored() || !marks_.empty()) commit_later();
  });
}

// A reader that has left later lines unread is probably still working on its latest one.
void ConsumerPosition::pass_consumed() {
  const std::uint64_t consumed = output_.consumed();
  const std::uint64_t limit = consumed == output_.appended() ? consumed + 1 : consumed;
  for (; !marks_.empty() && marks_.front().output_end < limit; marks_.pop_front())
    commits_->move_to(marks_.front().position);
}

void ConsumerPosition::store(const Client::Stop& gives_up) {
  constexpr std::chrono::milliseconds check_interval{50};
  commits_->store();
  const auto is_over = [&] { return commits_->is_stored() || gives_up(); };
  while (!client_.run(is_over, Client::Clock::now() + check_interval))
    if (stop_overdue(commit_stop_grace)) break;
  if (commits_->is_stored()) return;
  if (commits_->error()) throw to_failure(commits_->error());
  throw Failure("timed out waiting for the storage", static_cast<unsigned>(errc::timed_out));
}

void ConsumerPosition::processed(const StreamPosition& position, Client::Deadline deadline) {
  commits_->move_to(position);
  bool has_complained = false;
  const auto gives_up = [&] {
    if (!commits_->error()) return false;
    const bool is_late = deadline && Client::Clock::now() >= *deadline;
    if (!commits_->will_retry() || stop_requested() || is_late) return true;
    if (!std::exchange(has_complained, true))
      complain(fmt::format("cannot commit: {}; trying again", commits_->error().message()));
    return false;
  };
  try {
    store(gives_up);
  } catch (const Failure& failure) {
    // The log has gone back or away. The subscription reports that, and knows where to continue.
    if (failure.is(errc::bad_position) || failure.is(errc::no_such_group)) return;
    throw Failure(not_stored(failure));
  }
}

void ConsumerPosition::finish() {
  finishing_ = true;
  pass_consumed();
  auto deadline = Client::Clock::now() + commit_time_max;
  try {
    store([&] {
      if (!client_.hung_up()) return commits_->error() || Client::Clock::now() >= deadline;
      deadline = Client::Clock::now() + commit_time_max;  // --reconnect limits an outage
      return stop_overdue();
    });
  } catch (const Failure& failure) {
    throw Failure(not_stored(failure), failure);
  }
}

}  // namespace canopy::tools
