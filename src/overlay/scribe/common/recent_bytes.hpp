// A sum of bytes that fades, and so gives their rate over about the last two seconds.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>

#include "base/time.hpp"

namespace canopy::scribe {

class RecentBytes {
 public:
  void add(std::uint64_t bytes, MonoTime now) noexcept {
    fade(now);
    sum_ += bytes;
  }
  // Returns bytes per second. The sum loses an eighth in each step, so it holds eight steps' worth.
  std::uint64_t rate(MonoTime now) const noexcept {
    RecentBytes later = *this;
    later.fade(now);
    return later.sum_ / 2;
  }
  // As rate(), but the silence before the first bytes does not count.
  std::uint64_t current_rate(MonoTime now) const noexcept {
    RecentBytes later = *this;
    later.fade(now);
    const Duration span = std::max(later.span_ + (now - later.faded_at_), step / 4);
    return later.sum_ * 1000 / static_cast<std::uint64_t>(span / std::chrono::milliseconds(1));
  }

 private:
  static constexpr Duration step = std::chrono::milliseconds(250);

  void fade(MonoTime now) noexcept {
    for (; sum_ != 0 && now >= faded_at_ + step; faded_at_ += step) {
      sum_ = sum_ * 7 / 8;
      span_ = (span_ + step) * 7 / 8;
    }
    if (sum_ != 0) return;
    faded_at_ = now;
    span_ = {};
  }

  std::uint64_t sum_ = 0;
  Duration span_ = {};  // The time that the sum covers up to `faded_at_`. It fades like the sum.
  MonoTime faded_at_ = {};
};

}  // namespace canopy::scribe
