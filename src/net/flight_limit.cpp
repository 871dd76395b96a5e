#include "net/flight_limit.hpp"

#include <algorithm>
#include <utility>

namespace canopy::net {
namespace {

constexpr std::size_t flight_bytes_min = std::size_t{16} << 10;
constexpr std::size_t flight_bytes_max = std::size_t{384} << 10;
constexpr Duration queue_time_max = std::chrono::milliseconds(15);
// The limit keeps this much time's worth at the connection's own rate. A longer round trip may
// come from a queue on the way back, which sending less would not shorten.
constexpr Duration flight_time_min = std::chrono::milliseconds(25);
constexpr Duration flight_step_time = std::chrono::milliseconds(20);
constexpr Duration flight_patience = std::chrono::seconds(1);
constexpr Duration own_queue_max = std::chrono::milliseconds(60);

}  // namespace

bool FlightLimit::update(Duration round_trip, std::size_t in_flight, std::uint64_t written,
                         MonoTime now) noexcept {
  const std::size_t before = bytes_;
  const auto elapsed = static_cast<std::uint64_t>((now - updated_at_).count());
  const std::size_t recent = (written - std::exchange(written_, written)) *
                             static_cast<std::uint64_t>(flight_time_min.count()) / (elapsed + 1);
  floor_ = (3 * floor_ + std::min(recent, flight_bytes_max)) / 4;
  updated_at_ = now;
  due_at_ = now + std::max(round_trip, flight_step_time);
  base_ = std::min(base_, round_trip);
  const bool queued = round_trip > base_ + base_ / 2 + queue_time_max;
  // A node's other links can cause a short queue even with the smallest limits.
  if (round_trip < base_ + own_queue_max || bytes_ != flight_bytes_min) at_minimum_since_ = now;
  if (in_flight >= flight_bytes_min / 2) used_at_ = now;
  if (now >= at_minimum_since_ + flight_patience) {
    base_ = round_trip;
  } else if (queued) {
    starting_ = false;
    if (bytes_ != 0 || in_flight <= flight_bytes_max)
      bytes_ = std::max({(bytes_ != 0 ? bytes_ : in_flight) * 3 / 4, floor_, flight_bytes_min});
  } else if (now >= used_at_ + flight_patience) {
    starting_ = true;
    bytes_ = flight_bytes_min;
  } else if (bytes_ != 0 && in_flight >= bytes_ / 2) {
    bytes_ += starting_ ? bytes_ : bytes_ / 4;
    if (bytes_ > flight_bytes_max) bytes_ = 0;
  }
  return bytes_ != before;
}

}  // namespace canopy::net
