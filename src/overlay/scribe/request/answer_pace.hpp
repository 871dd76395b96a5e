// How fast a responder answers, and how many requests may therefore be sent to it before it is
// free. A plain value without a clock. Not thread-safe.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "base/time.hpp"

namespace canopy::scribe {

class AnswerPace {
 public:
  static constexpr std::uint32_t window_max = 256;
  static constexpr std::size_t window_bytes_max = std::size_t{256} << 10;

  // Takes note of the size of a request or a reply.
  void note_size(std::size_t bytes) noexcept { bytes_ = std::max(bytes, bytes_ - bytes_ / 16); }
  void note_answer(Duration time) noexcept {
    samples_ = std::min(samples_ + 1, samples_max);
    mean_ += (time - mean_) / samples_;
  }
  // The responder counts as slow until it has answered quickly again.
  void reset() noexcept { samples_ = 0; }

  // Returns how many requests keep the responder busy for a round trip, or 0 if it does not answer
  // much faster than that.
  std::uint32_t window(Duration round_trip) const noexcept {
    if (samples_ < samples_min || mean_ > round_trip / 4 + thread_handover) return 0;
    const auto by_time = static_cast<std::size_t>((round_trip + scheduling_delay) /
                                                  std::max(mean_, std::chrono::nanoseconds(1)));
    return static_cast<std::uint32_t>(
        std::min<std::size_t>({by_time, window_bytes_max / (bytes_ + 1), window_max}));
  }
  // How long a request may wait at the responder's peer.
  static Duration hold_time(Duration round_trip) noexcept {
    return 2 * round_trip + 5 * scheduling_delay;
  }

 private:
  static constexpr int samples_min = 4;
  static constexpr int samples_max = 64;
  // Measured times include waking the application's thread, and then the overlay's.
  static constexpr Duration thread_handover = std::chrono::microseconds(150);
  static constexpr Duration scheduling_delay = std::chrono::milliseconds(2);

  std::chrono::nanoseconds mean_{};
  int samples_ = 0;
  std::size_t bytes_ = 0;  // The largest recent size. It shrinks by a sixteenth with each new one.
};

}  // namespace canopy::scribe
