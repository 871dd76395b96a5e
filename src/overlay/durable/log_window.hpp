// Decides how many bytes a transfer to or from a log keeps in flight. No I/O and no clock.
//
// The window holds two round trips and 200 ms of data at the measured rate. While it limits the
// rate, it therefore at least doubles with each round trip. A slow link, disk or reader shrinks it.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>

#include "base/time.hpp"

namespace canopy::durable {

class LogWindow {
 public:
  static constexpr std::size_t bytes_min = std::size_t{1} << 20;

  // The state of the transfer when a call was made.
  struct Start {
    MonoTime time{};
    std::uint64_t completed = 0;
  };

  // The window is at most `nearby_bytes_max`, plus one round trip of data at 2 Gbit/s.
  explicit LogWindow(std::size_t nearby_bytes_max) : nearby_bytes_max_(nearby_bytes_max) {}

  std::size_t bytes() const { return bytes_; }
  // The size for one call. Nothing of a call can be used before all of it has arrived.
  std::size_t call_bytes() const { return call_bytes_; }

  Start start(MonoTime now) const { return {now, completed_}; }
  // The quickest answer stands for the round trip, which thus includes the disk and any forwarding.
  void answered(const Start& start, MonoTime now) {
    quickest_ = std::min(quickest_, now - start.time);
  }
  // The call's bytes have left the window. `link_round_trip` reveals a path that has become longer.
  void completed(const Start& start, std::size_t bytes, Duration link_round_trip, MonoTime now) {
    answered(start, now);
    completed_ += bytes;
    const Duration round_trip = std::max(quickest_, link_round_trip);
    // The rate is that of all calls which have completed while this one was in flight.
    const std::uint64_t completed_meanwhile = completed_ - start.completed;
    const std::size_t wanted = std::max<std::size_t>(
        bytes_min, completed_meanwhile * microseconds(2 * round_trip + allowance) /
                       microseconds(now - start.time));
    bytes_ = std::min(wanted, nearby_bytes_max_ + microseconds(round_trip) * bytes_per_microsecond);
    call_bytes_ = std::max(call_bytes_min, wanted / calls_per_window);
  }

 private:
  static constexpr Duration allowance = std::chrono::milliseconds(200);
  static constexpr std::size_t bytes_per_microsecond = 250;
  static constexpr std::size_t calls_per_window = 16;
  static constexpr std::size_t call_bytes_min = std::size_t{128} << 10;

  static std::size_t microseconds(Duration span) {
    return static_cast<std::size_t>(std::max<Duration::rep>(span.count(), 1));
  }

  std::size_t nearby_bytes_max_;
  std::size_t bytes_ = bytes_min;
  std::size_t call_bytes_ = call_bytes_min;
  std::uint64_t completed_ = 0;  // The bytes of all completed calls.
  Duration quickest_ = Duration::max();
};

}  // namespace canopy::durable
