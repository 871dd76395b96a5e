#include "c_api/publish_window.hpp"

#include <canopy/error.hpp>

namespace canopy::c_api {
namespace {

constexpr std::size_t window_messages_max = 16'384;
constexpr PublishWindow::Lane self_awaited_lane = UINT64_MAX;

PublishWindow::Lane lane_of(const Publisher& publisher) {
  return publisher.kind == Publisher::Kind::batch ? publisher.id : 0;
}

}  // namespace

void PublishWindow::enlist(Waiters& waiters, Waiter waiter) {
  while (!waiters.empty() && waiters.back().owner.expired()) waiters.pop_back();
  waiters.push_back(std::move(waiter));
}

std::optional<PublishWindow::Ticket> PublishWindow::enter(std::size_t bytes, int timeout_ms,
                                                          const Publisher& publisher) {
  std::unique_lock lock(mutex_);
  const auto may_go_on = [&] {
    return closed_ || messages_ == 0 ||
           (messages_ < window_messages_max && bytes_ + bytes <= bytes_max_);
  };
  if (may_go_on() || Deadline(timeout_ms).wait(changed_, lock, may_go_on))
    return add(bytes, lane_of(publisher));
  has_refused_ = true;
  return std::nullopt;
}

void PublishWindow::after_room(std::weak_ptr<void> owner, std::function<void()> done) {
  std::unique_lock lock(mutex_);
  if (has_refused_) return enlist(awaiting_room_, {std::move(owner), std::move(done)});
  lock.unlock();
  done();
}

PublishWindow::Ticket PublishWindow::enter_at_once() {
  const std::lock_guard lock(mutex_);
  return add(0, self_awaited_lane);
}

PublishWindow::Ticket PublishWindow::add(std::size_t bytes, Lane lane) {
  if (closed_) throw CallError(errc::shutting_down);
  ++messages_;
  bytes_ += bytes;
  ++rounds_[{lane, round_}].messages;
  return Ticket{{lane, round_}, bytes};
}

PublishWindow::Open* PublishWindow::open_before(const Round& end) {
  auto found = rounds_.lower_bound(end);
  if (found == rounds_.begin()) return nullptr;
  --found;
  return found->first.first == end.first ? &found->second : nullptr;
}

void PublishWindow::leave(const Ticket& ticket) {
  Waiters due;
  std::unique_lock lock(mutex_);
  Open& open = rounds_.at(ticket.round);
  --open.messages;
  --messages_;
  bytes_ -= ticket.bytes;
  if (open.messages == 0) {
    Open* const earlier = open_before(ticket.round);
    Waiters& heirs = earlier != nullptr ? earlier->waiters : due;
    heirs.splice(heirs.end(), open.waiters);
    rounds_.erase(ticket.round);
  } else if (messages_ % 256 != 0 && ticket.bytes * 256 <= bytes_max_ / 16) {
    return;  // a publisher that is woken for every small message would send them one by one
  }
  has_refused_ = false;
  due.splice(due.end(), awaiting_room_);
  changed_.notify_all();
  lock.unlock();
  for (const Waiter& waiter : due)
    if (const auto alive = waiter.owner.lock()) waiter.done();
}

std::size_t PublishWindow::flush(const Deadline& deadline, std::uint64_t* mark,
                                 const Publisher& publisher) {
  std::unique_lock lock(mutex_);
  const std::uint64_t last = mark != nullptr && *mark != 0 ? *mark : round_++;
  if (mark != nullptr) *mark = last;
  const auto is_flushed = [&] { return open_before({lane_of(publisher), last + 1}) == nullptr; };
  return deadline.wait(changed_, lock, is_flushed) ? 0 : messages_;
}

void PublishWindow::after_earlier(const Publisher& publisher, std::weak_ptr<void> owner,
                                  std::function<void()> done) {
  std::unique_lock lock(mutex_);
  ++round_;
  if (Open* const last = open_before({lane_of(publisher), round_}))
    return enlist(last->waiters, {std::move(owner), std::move(done)});
  lock.unlock();
  done();
}

std::size_t PublishWindow::drain(const Deadline& deadline) {
  std::unique_lock lock(mutex_);
  deadline.wait(changed_, lock, [this] { return messages_ == 0; });
  return messages_;
}

std::size_t PublishWindow::size() {
  const std::lock_guard lock(mutex_);
  return messages_;
}

void PublishWindow::close() {
  const std::lock_guard lock(mutex_);
  closed_ = true;
  changed_.notify_all();
}

}  // namespace canopy::c_api
