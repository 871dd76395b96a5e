// How many messages wait for a subscriber, and for how long. No I/O and no clock.
#pragma once

#include <algorithm>
#include <cstdint>
#include <vector>

#include "base/time.hpp"

namespace canopy::node {

struct Backlog {
  std::uint64_t arrived = 0;  // in all, including the unread ones
  std::uint64_t unread = 0;

  Backlog& operator+=(const Backlog& other) noexcept {
    arrived += other.arrived;
    unread += other.unread;
    return *this;
  }
};

// A few slow jobs are no backlog, and neither is a burst that is soon read.
constexpr bool is_far_behind(std::uint64_t unread, Duration oldest_wait) noexcept {
  return unread >= 100 && oldest_wait >= std::chrono::seconds(10);
}

// Derives the age of the oldest unread message from periodic samples, which saves reading the clock
// for each message. The result is never too high.
class BacklogAge {
 public:
  void sample(const Backlog& backlog, MonoTime now) {
    samples_.erase(samples_.begin(), oldest_unread(backlog));
    if (backlog.unread == 0 || (!samples_.empty() && samples_.back().arrived >= backlog.arrived))
      return;
    if (samples_.size() == samples_max) thin_out();
    samples_.push_back({backlog.arrived, now});
  }

  Duration oldest_wait(const Backlog& backlog, MonoTime now) const {
    const auto oldest = oldest_unread(backlog);
    return oldest == samples_.end() ? Duration::zero() : now - oldest->time;
  }

 private:
  static constexpr std::size_t samples_max = 64;
  // So many messages had arrived by this time. Both numbers rise from sample to sample.
  struct Sample {
    std::uint64_t arrived = 0;
    MonoTime time;
  };

  std::vector<Sample>::const_iterator oldest_unread(const Backlog& backlog) const {
    if (backlog.unread == 0) return samples_.end();
    const std::uint64_t read = backlog.arrived - std::min(backlog.arrived, backlog.unread);
    return std::ranges::upper_bound(samples_, read, {}, &Sample::arrived);
  }

  // Removes the sample that leaves the shortest interval, so that the rest stay evenly spread.
  void thin_out() {
    const auto gap_without = [this](std::size_t index) {
      return samples_[index + 1].time - samples_[index - 1].time;
    };
    std::size_t least = 1;
    for (std::size_t index = 2; index + 1 < samples_.size(); ++index)
      if (gap_without(index) < gap_without(least)) least = index;
    samples_.erase(samples_.begin() + static_cast<std::ptrdiff_t>(least));
  }

  std::vector<Sample> samples_;
};

}  // namespace canopy::node
