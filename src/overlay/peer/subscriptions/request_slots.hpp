// Counts the requests that one subscription has not replied to, against JoinOptions::requests. A
// request beyond that limit can be *held* here, outside the queue, until a slot is free.
//
// The first four functions are thread-safe, because a request may end on any thread, and even under
// the owner's lock. The others need that lock.
#pragma once

#include <atomic>
#include <cstddef>
#include <list>
#include <utility>

#include <canopy/message.hpp>

namespace canopy::detail {

class RequestSlots {
 public:
  void open() noexcept { open_.fetch_add(1, std::memory_order_relaxed); }
  void close() noexcept { --open_; }
  // Includes the held requests.
  std::size_t open_count() const noexcept { return open_; }
  bool holds_any() const noexcept { return holds_any_; }

  // The request must have been counted by open().
  void hold(Message request) {
    held_.push_back(std::move(request));
    holds_any_ = true;
  }
  // Offers the held requests to `take`, oldest first, while fewer than `limit` others are open.
  // `take` moves from the request and returns true, or returns false to stop. Returns whether any
  // request was taken.
  template <class Take>
  bool admit(std::size_t limit, const Take& take) {
    const std::size_t before = held_.size();
    while (!held_.empty() && open_ - held_.size() < limit) {
      if (!take(held_.front())) break;
      held_.pop_front();
    }
    holds_any_ = !held_.empty();
    return held_.size() != before;
  }

  // Null if no request is held.
  const Message* newest() const noexcept { return held_.empty() ? nullptr : &held_.back(); }
  void drop_newest() {
    held_.pop_back();
    holds_any_ = !held_.empty();
  }

 private:
  std::atomic<std::size_t> open_ = 0;
  std::atomic<bool> holds_any_ = false;  // It mirrors `held_` for callers without the lock.
  std::list<Message> held_;
};

}  // namespace canopy::detail
