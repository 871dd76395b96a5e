// Holds a transfer to a rate. A plain value without a clock.
#pragma once

#include <algorithm>

#include "base/options/option_value.hpp"
#include "files/env.hpp"

namespace canopy::files {

// Below this rate, the pauses between parcels would look like a failure.
inline constexpr std::uint64_t bytes_per_second_min = std::uint64_t{32} << 10;

// As in rsync, a bare number means KiB, and K, M and G are binary.
inline std::optional<std::uint64_t> parse_rate(std::string text) {
  if (!text.empty() && text.back() >= '0' && text.back() <= '9') text += 'K';
  if (const auto unit = std::string_view("KMGkmg").find(text.empty() ? ' ' : text.back());
      unit != std::string_view::npos)
    text = text.substr(0, text.size() - 1) + "KMG"[unit % 3] + "iB";
  return parse_byte_size(text);
}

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
