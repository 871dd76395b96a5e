#include "c_api/publish_window.hpp"

#include <algorithm>

#include <canopy/error.hpp>

namespace canopy::c_api {
namespace {

constexpr std::size_t window_messages_max = 16'384;

}  // namespace

std::optional<PublishWindow::Ticket> PublishWindow::enter(std::size_t bytes, int timeout_ms,
                                                          const Publisher& publisher) {
  std::unique_lock lock(mutex_);
  const auto may_go_on = [&] {
    return closed_ || messages_ == 0 ||
           (messages_ < window_messages_max && bytes_ + bytes <= bytes_max_);
  };
  if (!may_go_on() && !Deadline(timeout_ms).wait(changed_, lock, may_go_on)) return std::nullopt;
  return add(bytes, &publisher);
}

PublishWindow::Ticket PublishWindow::enter_at_once() {
  const std::lock_guard lock(mutex_);
  return add(0, nullptr);
}

PublishWindow::Ticket PublishWindow::add(std::size_t bytes, const Publisher* publisher) {
  if (closed_) throw CallError(errc::shutting_down);
  ++messages_;
  bytes_ += bytes;
  ++rounds_[{round_, publisher}];
  return Ticket{round_, bytes, publisher};
}

void PublishWindow::leave(const Ticket& ticket) {
  const std::lock_guard lock(mutex_);
  const bool ends_round = --rounds_[{ticket.round, ticket.publisher}] == 0;
  if (ends_round) rounds_.erase({ticket.round, ticket.publisher});
  --messages_;
  bytes_ -= ticket.bytes;
  // A publisher that is woken for every small message would send them one by one.
  if (ends_round || messages_ % 256 == 0 || ticket.bytes * 256 > bytes_max_ / 16)
    changed_.notify_all();
}

std::size_t PublishWindow::flush(const Deadline& deadline, std::uint64_t* mark,
                                 const Publisher* flusher) {
  std::unique_lock lock(mutex_);
  const std::uint64_t last = mark != nullptr && *mark != 0 ? *mark : round_++;
  if (mark != nullptr) *mark = last;
  const auto is_awaited = [&](const auto& entry) {
    const auto [round, publisher] = entry.first;
    if (round > last) return false;
    return flusher == nullptr || publisher == flusher ||
           (publisher != nullptr && publisher->state != Publisher::State::flushes);
  };
  const bool is_flushed =
      deadline.wait(changed_, lock, [&] { return std::ranges::none_of(rounds_, is_awaited); });
  return is_flushed ? 0 : messages_;
}

void PublishWindow::close() {
  const std::lock_guard lock(mutex_);
  closed_ = true;
  changed_.notify_all();
}

}  // namespace canopy::c_api
