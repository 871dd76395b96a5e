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
  // Bytes per second.
  std::uint64_t rate(MonoTime now) const noexcept {
    RecentBytes later = *this;
    later.fade(now);
    return later.sum_ / 2;
  }
  // The same, but without counting the silence before the bytes began.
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
  Duration span_ = {};  // the time until `faded_at_`, which fades like the sum
  MonoTime faded_at_ = {};
};

}  // namespace canopy::scribe
