// Estimates how fast a node can send, from samples of its links. No I/O and no clock.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <utility>

#include "base/time.hpp"
#include "overlay/wire/env.hpp"

namespace canopy::scribe {

struct Uplink {
  std::uint64_t rate = 0;  // The most bytes per second that the node has reached lately.
  bool saturated = false;  // The node had more to send, so the rate is its limit.

  friend bool operator==(const Uplink&, const Uplink&) = default;
};

class UplinkMeter {
 public:
  // The node has delivered `bytes` in `span`. `backlogged` says that most links had data waiting.
  // That says nothing during slow start, which takes several of their round trips (`distance`).
  void sample(std::uint64_t bytes, Duration span, bool backlogged, MonoTime now,
              Duration distance = {}) noexcept {
    if (bytes == 0 || span <= Duration::zero()) return;
    // Peaks age only while the node sends, so a relay that was found slow and relieved stays so.
    sending_ += span;
    if (sending_ >= peak_memory) {
      earlier_peak_ = peak_;
      peak_ = 0;
      sending_ = {};
    }
    // A distant path may acknowledge much at once, also just after it has become shorter.
    distance_ = std::max(distance, distance_ - distance_ / 4);
    const std::uint64_t rate = bytes * 1'000'000 / static_cast<std::uint64_t>(span.count());
    const std::uint64_t before = std::exchange(latest_, rate);
    peak_ = std::max(peak_, distance_ >= wire::distant_round_trip ? std::min(rate, before) : rate);
    backlogged_for_ = backlogged ? backlogged_for_ + span : Duration::zero();
    if (backlogged_for_ >= saturation_time + 10 * distance) {
      limit_ = peak();
      saturated_until_ = now + saturation_memory;
    }
  }

  // A limit stays in force while a lighter load keeps the peaks below it.
  Uplink estimate(MonoTime now) const noexcept {
    const bool saturated = now < saturated_until_;
    return {saturated ? std::max(limit_, peak()) : peak(), saturated};
  }

 private:
  static constexpr Duration peak_memory = std::chrono::seconds(5);
  static constexpr Duration saturation_time = std::chrono::milliseconds(250);
  static constexpr Duration saturation_memory = std::chrono::minutes(5);

  std::uint64_t peak() const noexcept { return std::max(peak_, earlier_peak_); }

  std::uint64_t peak_ = 0;
  std::uint64_t earlier_peak_ = 0;
  std::uint64_t limit_ = 0;
  std::uint64_t latest_ = 0;
  Duration distance_{};
  Duration sending_{};
  Duration backlogged_for_{};
  MonoTime saturated_until_ = MonoTime::min();
};

}  // namespace canopy::scribe
