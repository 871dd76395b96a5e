// When this node last saw a peer end or arrive. Plain values.
#pragma once

#include <array>
#include <cstdint>

#include "base/time.hpp"

namespace canopy::scribe {

class RingChanges {
 public:
  // The node cannot know which peers had ended before it joined the ring.
  void joined(MonoTime now) noexcept { joined_at_ = now; }
  void peer_ended(std::uint64_t boot_mark, MonoTime now) noexcept {
    if (ends_[0].boot_mark != boot_mark) ends_[1] = ends_[0];
    ends_[0] = {boot_mark, now};
  }
  // A neighbour that arrives at most `absence_max` after one has ended counts as its return.
  void count_neighbors(std::size_t count, Duration absence_max, MonoTime now) noexcept {
    if (count > neighbors_ && ends_[0].at > now - absence_max) returned_at_ = now;
    neighbors_ = count;
  }

  // No other process than this one has ended since the returned time.
  MonoTime last_end_except(std::uint64_t boot_mark) const noexcept {
    return std::max(joined_at_, ends_[ends_[0].boot_mark == boot_mark ? 1 : 0].at);
  }
  MonoTime returned_at() const noexcept { return returned_at_; }

 private:
  struct End {
    std::uint64_t boot_mark = 0;
    MonoTime at = MonoTime::min();
  };

  std::array<End, 2> ends_;  // of different processes, the latest first
  MonoTime joined_at_ = MonoTime::min();
  MonoTime returned_at_ = MonoTime::min();
  std::size_t neighbors_ = 0;
};

}  // namespace canopy::scribe
