// How long an I/O thread lets a relayed stream collect in its socket between two reads.
//
// Each read wakes the protocol's thread, the threads that forward, and the subscribers. That costs
// more than the bytes do, so the chunks of a few milliseconds are read together. All pauses end on
// multiples of their length, which lets the links of one stream share their wake-ups.
//
// A pause must never fill the socket, or it would limit the rate. It therefore halves whenever much
// has collected, and is zero on the fastest links. No I/O. Not thread-safe.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>

#include "base/time.hpp"

namespace canopy::net {

class ReadPause {
 public:
  static constexpr Duration longest = std::chrono::milliseconds(4);
  static constexpr Duration shortest = longest / 16;
  static constexpr std::size_t bytes_max = std::size_t{256} << 10;

  // The socket is empty, after `bytes` have been read since the last call. Returns when to read
  // again, which is `now` if there is to be no pause.
  MonoTime next_read(std::size_t bytes, std::size_t socket_buffer_bytes, MonoTime now) noexcept {
    const std::size_t limit = std::min(bytes_max, socket_buffer_bytes / 4);
    if (bytes > limit) {
      length_ = std::max(length_ / 2, shortest / 2);
    } else if (bytes < limit / 2) {
      length_ = std::min(length_ * 2, longest);
    }
    if (length_ < shortest) return now;
    return now + length_ - now.time_since_epoch() % length_;
  }

 private:
  Duration length_ = shortest / 2;
};

}  // namespace canopy::net
