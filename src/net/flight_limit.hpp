// Limits a connection's unacknowledged bytes while they build a queue in the network.
//
// TCP fills a bottleneck's queue until packets are dropped. Every message through that bottleneck
// then waits in the queue, and a lone one that is dropped waits 200 ms for its retransmission. As
// in TCP Vegas, the limit shrinks while the round trip is above its minimum. If the smallest limit
// does not shorten it, the queue is other traffic's, and the connection gradually competes with
// that. An idle connection starts small again, because a burst on all links at once would overflow
// the queue before any round trip shows it. No I/O and no clock.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>

#include "base/time.hpp"

namespace canopy::net {

class FlightLimit {
 public:
  // 0 for no limit.
  std::size_t bytes() const noexcept { return bytes_; }
  bool is_due(MonoTime now) const noexcept { return now >= due_at_; }

  // `in_flight` is what the socket holds, of the `written` bytes. Returns whether bytes() has
  // changed.
  bool update(Duration round_trip, std::size_t in_flight, std::uint64_t written,
              MonoTime now) noexcept;

 private:
  std::size_t bytes_ = 0;
  std::size_t floor_ = 0;
  std::uint64_t written_ = 0;
  MonoTime updated_at_{};
  bool starting_ = true;  // like slow start
  Duration base_ = std::chrono::hours(1);
  MonoTime due_at_ = MonoTime::min();
  MonoTime used_at_{};
  MonoTime at_minimum_since_{};
};

}  // namespace canopy::net
