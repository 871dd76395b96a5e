// Remembers when this node joined the ring, and when it last saw a peer end or return. A time is
// MonoTime::min() until its event has happened. A plain value without a clock.
#pragma once

#include <algorithm>
#include <cstddef>

#include "base/time.hpp"

namespace canopy::scribe {

class RingChanges {
 public:
  void activated(MonoTime now) noexcept { activated_at_ = now; }
  void peer_ended(MonoTime now) noexcept { ended_at_ = now; }
  // A neighbour that arrives at most `absence_max` after one has ended counts as its return.
  void count_neighbors(std::size_t count, Duration absence_max, MonoTime now) noexcept {
    if (count > neighbors_ && ended_at_ > now - absence_max) returned_at_ = now;
    neighbors_ = count;
  }
  MonoTime returned_at() const noexcept { return returned_at_; }
  // Since then, no group's state can have been lost without this node's knowledge.
  MonoTime quiet_since() const noexcept { return std::max(activated_at_, ended_at_); }

 private:
  MonoTime activated_at_ = MonoTime::min();
  MonoTime ended_at_ = MonoTime::min();
  MonoTime returned_at_ = MonoTime::min();
  std::size_t neighbors_ = 0;
};

}  // namespace canopy::scribe
