#include "c_api/publish_window.hpp"

#include <algorithm>

#include <canopy/error.hpp>

namespace canopy::c_api {
namespace {

constexpr std::size_t window_messages_max = 16'384;

}  // namespace

// Whatever the call waits for holds a reference, so the destructor ends the call.
class PublishWindow::Waiter {
 public:
  explicit Waiter(const std::shared_ptr<OperationWith<>>& call) : call_(call) {}
  Waiter(const Waiter&) = delete;
  Waiter& operator=(const Waiter&) = delete;
  ~Waiter() {
    if (const auto call = call_.lock()) call->succeed();
  }

  bool is_abandoned() const { return call_.expired(); }

 private:
  std::weak_ptr<OperationWith<>> call_;
};

// Removing the abandoned ones only before the list would grow keeps this cheap.
void PublishWindow::enlist(Waiters& waiters, std::shared_ptr<Waiter> waiter) {
  if (waiters.size() == waiters.capacity())
    std::erase_if(waiters, std::mem_fn(&Waiter::is_abandoned));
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
    return add(bytes, &publisher);
  has_refused_ = true;
  return std::nullopt;
}

void PublishWindow::await_room(const std::shared_ptr<OperationWith<>>& call) {
  const auto waiter = std::make_shared<Waiter>(call);
  const std::lock_guard lock(mutex_);
  if (has_refused_) enlist(awaiting_room_, waiter);
}

PublishWindow::Ticket PublishWindow::enter_at_once() {
  const std::lock_guard lock(mutex_);
  return add(0, nullptr);
}

PublishWindow::Ticket PublishWindow::add(std::size_t bytes, const Publisher* publisher) {
  if (closed_) throw CallError(errc::shutting_down);
  ++messages_;
  bytes_ += bytes;
  ++rounds_[{round_, publisher}].messages;
  return Ticket{round_, bytes, publisher};
}

void PublishWindow::leave(const Ticket& ticket) {
  const std::lock_guard lock(mutex_);
  const bool ends_round = --rounds_[{ticket.round, ticket.publisher}].messages == 0;
  if (ends_round) rounds_.erase({ticket.round, ticket.publisher});
  --messages_;
  bytes_ -= ticket.bytes;
  // A publisher that is woken for every small message would send them one by one.
  if (!ends_round && messages_ % 256 != 0 && ticket.bytes * 256 <= bytes_max_ / 16) return;
  has_refused_ = false;
  awaiting_room_.clear();
  changed_.notify_all();
}

bool PublishWindow::is_awaited(const Publisher* publisher, const Publisher* flusher) {
  if (flusher == nullptr || publisher == flusher) return true;
  return !flusher->is_batch && publisher != nullptr && publisher->counts_for_node();
}

std::size_t PublishWindow::flush(const Deadline& deadline, std::uint64_t* mark,
                                 const Publisher* flusher) {
  std::unique_lock lock(mutex_);
  const std::uint64_t last = mark != nullptr && *mark != 0 ? *mark : round_++;
  if (mark != nullptr) *mark = last;
  const auto is_open = [&](const auto& entry) {
    return entry.first.first <= last && is_awaited(entry.first.second, flusher);
  };
  const bool is_flushed =
      deadline.wait(changed_, lock, [&] { return std::ranges::none_of(rounds_, is_open); });
  return is_flushed ? 0 : messages_;
}

void PublishWindow::flush(const std::shared_ptr<OperationWith<>>& call, const Publisher* flusher) {
  const auto waiter = std::make_shared<Waiter>(call);
  const std::lock_guard lock(mutex_);
  ++round_;
  for (auto& [key, open] : rounds_)
    if (is_awaited(key.second, flusher)) enlist(open.flushes, waiter);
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
