// Limits a connection's unacknowledged bytes while they build a queue in the network.
//
// TCP fills a bottleneck's queue until packets are dropped. Every message through that bottleneck
// then waits in the queue, and a lone one that is dropped waits 200 ms for its retransmission. As
// in TCP Vegas, the limit shrinks while the round trip is above its minimum. If the smallest limit
// does not shorten it, the queue is other traffic's, and the connection gradually competes with
// that. On a very slow link, even the smallest limits of several connections overflow the queue,
// so losses in a long queue shrink the limit further. An idle connection starts small again,
// because a burst on all links at once would overflow the queue before any round trip shows it.
//
// A distant path needs far more in flight than its queues hold. It is left to the kernel, unless
// its queue grows very long, and always keeps three round trips of data. No I/O and no clock.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>

#include "base/time.hpp"

namespace canopy::net {

class FlightLimit {
 public:
  struct Sample {
    Duration round_trip{};
    std::size_t in_flight = 0;  // what the socket holds
    // Totals since the connection began.
    std::uint64_t written = 0;
    std::uint32_t retransmissions = 0;
    Duration path{};              // the round trip without queues
    bool beside_distant = false;  // the node also uses distant paths
  };

  // 0 for no limit.
  std::size_t bytes() const noexcept { return bytes_; }
  // The kernel accepts a whole write beyond the limit, so a small limit needs small writes.
  std::size_t write_bytes_max() const noexcept;
  bool is_due(MonoTime now) const noexcept { return now >= due_at_; }
  // Whether this round trip includes a long queue.
  bool is_congested(Duration round_trip) const noexcept;

  // Returns whether bytes() has changed.
  bool update(const Sample& sample, MonoTime now) noexcept;

 private:
  void limit_distant_path(const Sample& sample, std::uint64_t elapsed) noexcept;

  std::size_t bytes_ = 0;
  std::size_t floor_ = 0;
  bool starting_ = true;  // like slow start
  Sample previous_;
  Duration shortest_ = std::chrono::hours(1);
  Duration base_ = shortest_;  // with other traffic's queue
  MonoTime updated_at_{};
  MonoTime due_at_ = MonoTime::min();
  MonoTime used_at_{};
  MonoTime at_minimum_since_{};
};

}  // namespace canopy::net
