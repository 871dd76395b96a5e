// Detects that this process was suspended or starved of CPU time. Messages that arrive just after
// such a stall may have waited in a socket buffer for all of its duration. Not thread-safe.
#pragma once

#include <algorithm>

#include "base/time.hpp"

namespace canopy::scribe {

class StallClock {
 public:
  // A wake-up that is late by more than `tolerance` indicates a stall.
  explicit StallClock(Duration tolerance) : tolerance_(tolerance) {}

  void expect_wake(MonoTime deadline) { next_wake_ = std::min(next_wake_, deadline); }
  void clear_wake() { next_wake_ = never; }
  bool overslept(MonoTime now) const {
    return next_wake_ != never && now > next_wake_ + tolerance_;
  }

  void record_activity(MonoTime now) { active_at_ = now; }
  // A stall is assumed to have begun at the latest activity. Stalls in close succession count with
  // the longest duration among them.
  void record_stall(MonoTime now) {
    stale_by_ = is_stale(now) ? std::max(stale_by_, now - active_at_) : now - active_at_;
    stale_until_ = now + tolerance_;
  }
  // Whether a message may predate the latest stall, and how much extra age it may then have.
  bool is_stale(MonoTime arrival) const { return arrival < stale_until_; }
  Duration stale_by() const { return stale_by_; }

 private:
  Duration tolerance_;
  MonoTime next_wake_ = never;
  MonoTime active_at_{};
  MonoTime stale_until_{};
  Duration stale_by_{};
};

}  // namespace canopy::scribe
