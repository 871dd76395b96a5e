// Limits how many operations of a kind run at once, and so the memory that they hold. Waiters are
// served in order.
#pragma once

#include <deque>
#include <memory>

#include "storage/topic/state/host.hpp"
#include "storage/topic/state/lifetime.hpp"

namespace canopy::topic {

// Destroying the last copy frees the slot.
using Slot = std::shared_ptr<const void>;

class Slots {
 public:
  Slots(Host& host, std::size_t capacity) : host_(host), capacity_(capacity) {}

  // Calls `granted` later.
  void acquire(std::function<void(const Slot&)> granted);
  // Whether half of the slots are free. Only then may take() bypass the waiters.
  bool has_spare() const noexcept { return !paused_ && used_ < capacity_ / 2; }
  Slot take();

  // No slots are granted during a pause.
  void set_paused(bool paused);
  bool paused() const noexcept { return paused_; }
  std::size_t used() const noexcept { return used_; }

 private:
  void schedule();

  Host& host_;
  const std::size_t capacity_;
  std::size_t used_ = 0;
  bool paused_ = false;
  bool scheduled_ = false;
  std::deque<std::function<void(const Slot&)>> waiting_;
  Lifetime lifetime_;
};

}  // namespace canopy::topic
