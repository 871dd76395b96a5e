// How much a sender may keep unacknowledged: twice its rate times the round trip, within bounds.
//
// The round trip is the shortest time that an acknowledgement has taken, so a receiver that is slow
// instead of distant does not widen the window. A path can become longer, though. A window that has
// fallen to its minimum therefore tries a quarter more, and keeps growing if that adds no delay.
//
// The caller chooses the unit, such as bytes or calls. A plain value without a clock.
#pragma once

#include <algorithm>
#include <cstddef>

#include "base/time.hpp"

namespace canopy {

class TransferWindow {
 public:
  // The sender keeps one for each transmission.
  struct Mark {
    MonoTime sent{};
    std::size_t in_flight = 0;  // including this transmission
  };

  TransferWindow(std::size_t min, std::size_t max) noexcept
      : min_(static_cast<double>(min)), max_(static_cast<double>(std::max(min, max))) {}

  // Rounded up, so that a window of one can grow.
  std::size_t size() const noexcept { return static_cast<std::size_t>(size_ + 0.9); }

  void acknowledged(const Mark& mark, std::size_t amount, MonoTime now) noexcept {
    const Duration elapsed = std::max(now - mark.sent, Duration(1));
    if (size_ <= min_) span_ = std::max(span_, elapsed + elapsed / 4);
    span_ = std::min({span_, 2 * elapsed, span_max});
    const double wanted = static_cast<double>(mark.in_flight) * static_cast<double>(span_.count()) /
                          static_cast<double>(elapsed.count());
    // It shrinks gradually, because the first transmissions of a burst understate the rate.
    size_ = std::clamp(std::max(wanted, size_ - static_cast<double>(amount) / 2), min_, max_);
  }

  void reset() noexcept { size_ = min_; }

 private:
  // Well below the timeouts of whatever waits behind the window.
  static constexpr Duration span_max = std::chrono::milliseconds(1500);

  double min_;
  double max_;
  double size_ = min_;
  Duration span_ = span_max;  // the window holds what is acknowledged in this time
};

}  // namespace canopy
