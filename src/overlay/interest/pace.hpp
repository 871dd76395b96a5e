// Spaces the batches that a peer sends, so that changes share them under load.
//
// A few batches may leave at once after a quiet time, and then one in each interval. While
// batches are outstanding, the caller asks for longer pauses, so a slow ring gets fewer and larger
// ones.
#pragma once

#include <algorithm>

#include "base/time.hpp"

namespace canopy::interest {

class Pace {
 public:
  // Returns the earliest time at which the next batch may leave, which is at least this many
  // intervals after the previous one.
  MonoTime next(Duration interval, std::size_t intervals) const noexcept {
    return std::max(sent_at_ + interval * static_cast<Duration::rep>(intervals),
                    paid_until_ - burst * interval);
  }
  void note_sent(MonoTime now, Duration interval) noexcept {
    sent_at_ = now;
    paid_until_ = std::max(paid_until_, now) + interval;
  }

 private:
  static constexpr int burst = 4;  // A subscription to a new subject takes this many rounds.

  MonoTime sent_at_ = {};
  // This is when the batches so far would have ended if each had taken a whole interval.
  MonoTime paid_until_ = {};
};

}  // namespace canopy::interest
