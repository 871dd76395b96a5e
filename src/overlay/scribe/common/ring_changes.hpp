// When this node last saw a neighbour restart. Plain values.
#pragma once

#include <cstddef>

#include "base/time.hpp"

namespace canopy::scribe {

class RingChanges {
 public:
  void peer_ended(MonoTime now) noexcept { ended_at_ = now; }
  // A neighbour that arrives at most `absence_max` after one has ended counts as its return.
  void count_neighbors(std::size_t count, Duration absence_max, MonoTime now) noexcept {
    if (count > neighbors_ && ended_at_ > now - absence_max) returned_at_ = now;
    neighbors_ = count;
  }
  MonoTime returned_at() const noexcept { return returned_at_; }

 private:
  MonoTime ended_at_ = MonoTime::min();
  MonoTime returned_at_ = MonoTime::min();
  std::size_t neighbors_ = 0;
};

}  // namespace canopy::scribe
