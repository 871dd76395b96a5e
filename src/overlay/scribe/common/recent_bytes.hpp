// A sum of bytes that fades, and so gives their rate over about the last two seconds.
#pragma once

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

 private:
  static constexpr Duration step = std::chrono::milliseconds(250);

  void fade(MonoTime now) noexcept {
    for (; sum_ != 0 && now >= faded_at_ + step; faded_at_ += step) sum_ = sum_ * 7 / 8;
    if (sum_ == 0) faded_at_ = now;
  }

  std::uint64_t sum_ = 0;
  MonoTime faded_at_ = {};
};

}  // namespace canopy::scribe
