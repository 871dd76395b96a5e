// Notices that this node gets too little processor time, from how late its timers run.
//
// Such a node reads answers late, and its peers often share its machine. It should therefore be
// slower to resend and to evict, as in Lifeguard (Dadgar, Phillips, Currey, DSN 2018).
#pragma once

#include <algorithm>
#include <chrono>

#include "base/time.hpp"
#include "overlay/pastry/config.hpp"

namespace canopy::pastry {

class LocalHealth {
 public:
  static constexpr unsigned strain_max = 8;

  // Records how late a timer has run, and returns whether it was late and leaves the node strained.
  // Each late timer adds one step, however late it is, and the first step causes no strain.
  bool woke(Duration lateness, const Config& config, MonoTime now) noexcept {
    if (lateness < config.probe_timeout / 10) return false;
    const MonoTime latest = now + (strain_max + 1) * step;
    recovered_at_ = std::min(std::max(recovered_at_, now) + step, latest);
    return strain(now) > 0;
  }

  // The strain ranges from 0, for a healthy node, to strain_max. It falls by one in each step.
  unsigned strain(MonoTime now) const noexcept {
    return recovered_at_ <= now ? 0
                                : static_cast<unsigned>((recovered_at_ - now - Duration(1)) / step);
  }

 private:
  static constexpr Duration step = std::chrono::seconds(2);

  MonoTime recovered_at_ = MonoTime::min();
};

}  // namespace canopy::pastry
