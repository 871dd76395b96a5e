// Holds a transfer to a rate. A plain value without a clock.
#pragma once

#include <algorithm>

#include "overlay/files/env.hpp"

namespace canopy::files {

// Below this rate, the pauses between parcels would look like a failure.
inline constexpr std::uint64_t bytes_per_second_min = std::uint64_t{32} << 10;

class Pacer {
 public:
  // 0 means no limit.
  explicit Pacer(std::uint64_t bytes_per_second) noexcept : rate_(bytes_per_second) {}

  // The default allowance lets a caller that looks at every tick reach the full rate.
  bool allows(MonoTime now, Duration allowance = 2 * Job::tick_interval) const noexcept {
    return free_at_ <= now + allowance;
  }
  void spend(std::uint64_t bytes, MonoTime now) noexcept {
    if (rate_ != 0) free_at_ = std::max(free_at_, now) + Duration(bytes * 1'000'000 / rate_);
  }

 private:
  std::uint64_t rate_;
  MonoTime free_at_{};
};

}  // namespace canopy::files
