// Counts durations in fixed buckets. Lock-free and safe from any thread.
#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <chrono>
#include <cstdint>

namespace canopy::gateway {

class LatencyHistogram {
 public:
  using Clock = std::chrono::steady_clock;

  // Inclusive upper bounds. One more bucket holds everything longer.
  static constexpr std::array<std::int64_t, 12> bounds_us{
      250,     1'000,   2'500,     5'000,     10'000,     25'000,
      100'000, 250'000, 1'000'000, 2'500'000, 10'000'000, 25'000'000};

  void record(Clock::duration duration) noexcept {
    const std::int64_t us = std::chrono::ceil<std::chrono::microseconds>(duration).count();
    const auto bucket = std::ranges::lower_bound(bounds_us, us) - bounds_us.begin();
    counts_[static_cast<std::size_t>(bucket)].fetch_add(1, std::memory_order_relaxed);
    sum_us_.fetch_add(us, std::memory_order_relaxed);
  }

  std::uint64_t count(std::size_t bucket) const noexcept { return counts_[bucket]; }
  std::int64_t sum_us() const noexcept { return sum_us_; }

 private:
  std::array<std::atomic<std::uint64_t>, bounds_us.size() + 1> counts_{};
  std::atomic<std::int64_t> sum_us_ = 0;
};

}  // namespace canopy::gateway
