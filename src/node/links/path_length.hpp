// Follows the round trip of a connection's path, without the time that packets spend in queues.
//
// The kernel remembers the shortest round trip for five minutes, and BBR for ten seconds. If a
// route becomes longer, BBR keeps too little in flight until then, and its rate collapses. A longer
// route differs from a queue in that its round trip is steady and causes no losses. No I/O and no
// clock.
#pragma once

#include <cstdint>

#include "base/time.hpp"

namespace canopy::net {

class PathLength {
 public:
  struct Sample {
    Duration round_trip{};  // smoothed
    Duration shortest{};    // as the kernel remembers it
    // Totals since the connection began.
    std::uint64_t written = 0;
    std::uint32_t retransmissions = 0;
    bool backlogged = false;  // data waits in the socket
  };

  Duration round_trip() const noexcept { return is_detour() ? detour_ : shortest_; }
  // Whether the path is much longer than the kernel believes.
  bool is_detour() const noexcept { return detour_ != Duration::zero(); }

  void update(const Sample& sample, MonoTime now) noexcept;

 private:
  Duration shortest_{};
  Duration detour_{};
  // The first of the latest samples that were alike.
  Sample steady_;
  MonoTime steady_since_{};
  unsigned steady_samples_ = 0;
  // The highest recent rate, in bytes per second, and the period that is being measured.
  std::uint64_t best_rate_ = 0;
  std::uint64_t period_written_ = 0;
  MonoTime period_start_{};
};

}  // namespace canopy::net
