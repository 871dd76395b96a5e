// Chooses TCP's congestion control for one connection. No I/O and no clock.
//
// A relay must catch up after every pause of its source. On a distant path, CUBIC does that at
// once, while BBR gains a quarter in eight round trips, and itself pauses every ten seconds. But
// CUBIC leaves a path half empty after random losses or an early end of slow start. A connection
// that keeps losing packets, or is held back although its path has no queue, therefore changes to
// BBR.
#pragma once

#include <cstdint>

#include "base/time.hpp"

namespace canopy::net {

class CongestionChoice {
 public:
  enum class Algorithm : std::uint8_t {
    system,          // the machine's default
    system_but_bbr,  // the same, with CUBIC for BBR, whose pauses would idle distant links too
    cubic,
    bbr,
    restarted_cubic,  // from slow start, to fill a path that has become longer
  };

  struct Sample {
    Duration round_trip{};  // smoothed
    Duration path{};        // as in PathLength
    bool detour = false;
    bool backlogged = false;  // data waits in the socket
    bool slow_start = false;
    std::uint32_t retransmissions = 0;  // since the connection began
    bool beside_distant = false;        // the node also uses distant paths
  };

  Algorithm algorithm() const noexcept { return algorithm_; }

  // Takes about one sample per round trip. Returns whether algorithm() has changed.
  bool update(const Sample& sample, MonoTime now) noexcept;

 private:
  Algorithm algorithm_ = Algorithm::system;
  unsigned held_back_ = 0;
  std::uint32_t retransmissions_ = 0;
  MonoTime loss_at_ = MonoTime::min();
  MonoTime bbr_until_ = MonoTime::min();
};

}  // namespace canopy::net
