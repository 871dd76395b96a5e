// Remembers that a subscription's queue has pushed back on its sources, so that each of them is
// told once when it may go on. The sources wait independently of each other. Not thread-safe.
#pragma once

#include <utility>

namespace canopy::detail {

class Backpressure {
 public:
  // The queue has dropped or refused a message, which shows that its subscriber is lagging.
  void note_overflow() noexcept { has_overflowed_ = true; }
  // Whether that has happened since the previous call.
  bool take_overflow() noexcept { return std::exchange(has_overflowed_, false); }

  // A source that keeps its messages has found no room. It goes on when the queue is half empty.
  void await_half_empty() noexcept { awaits_half_empty_ = true; }
  // Flow control has sampled the queue. If that was full, publishers wait until it no longer is.
  void note_sample(bool is_full) noexcept { awaits_not_full_ = is_full; }
  bool is_awaited() const noexcept { return awaits_half_empty_ || awaits_not_full_; }
  // Returns whether one of those two may go on. Both waits then end, because one notification
  // serves both.
  bool relieve(bool is_half_empty, bool is_full) noexcept {
    const bool is_relieved =
        (awaits_half_empty_ && is_half_empty) || (awaits_not_full_ && !is_full);
    if (!is_relieved) return false;
    awaits_half_empty_ = false;
    awaits_not_full_ = false;
    return true;
  }

  // The queue's bounds have limited an offer of anycasts, so any event that leaves it makes room.
  void await_any_room() noexcept { awaits_any_room_ = true; }
  // Ends that wait, and returns whether there was one.
  bool take_room_wait() noexcept { return std::exchange(awaits_any_room_, false); }

 private:
  bool has_overflowed_ = false;
  bool awaits_half_empty_ = false;
  bool awaits_not_full_ = false;
  bool awaits_any_room_ = false;
};

}  // namespace canopy::detail
