// The two deadlines of a departing peer that still has work to hand back (handbacks.hpp). At the
// first, it transfers that work to a neighbour. At the second, it discards what is left. Both move
// while work keeps leaving over a slow link. No I/O. Not thread-safe.
#pragma once

#include <algorithm>

#include "base/time.hpp"

namespace canopy::delivery {

class DepartureDeadlines {
 public:
  // Both are `never` before start().
  MonoTime transfer_at() const noexcept { return transfer_at_; }
  MonoTime close_at() const noexcept { return close_at_; }

  // `time_max` is the length of a departure that makes no progress.
  void start(MonoTime now, Duration time_max, Duration heartbeat) noexcept {
    started_at_ = now;
    time_max_ = time_max;
    transfer_at_ = now + std::min(heartbeat, time_max / 3);
    close_at_ = now + time_max;
  }
  void begin_transfer() noexcept { transfer_at_ = never; }

  // This many bytes of work have been taken. Call it only after start().
  void note_progress(MonoTime now, std::size_t bytes) noexcept {
    const Duration earned = time_per_byte * static_cast<Duration::rep>(bytes);
    const MonoTime silent_at = now + std::max(time_max_, earned / 8);
    const Duration longest = extension_max * time_max_;
    if (transfer_at_ == never) {
      close_at_ = std::max(close_at_, std::min(silent_at, started_at_ + longest));
      return;
    }
    // The transfer is postponed too, because it would share the slow link with the work that is in
    // transit, and repeat that work.
    const MonoTime later = std::min({transfer_at_ + earned, silent_at, started_at_ + longest / 2});
    if (later <= transfer_at_) return;
    close_at_ += later - transfer_at_;
    transfer_at_ = later;
  }

 private:
  static constexpr int extension_max = 20;  // This is a multiple of `time_max`.
  // Each byte that leaves earns this much time, so a link of 16 KB/s keeps the peer from giving up.
  static constexpr Duration time_per_byte = std::chrono::microseconds(60);

  MonoTime started_at_ = {};
  Duration time_max_ = {};
  MonoTime transfer_at_ = never;  // It is `never` again once the transfer has begun.
  MonoTime close_at_ = never;
};

}  // namespace canopy::delivery
