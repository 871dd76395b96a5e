#include "node/links/flight_limit.hpp"

#include <algorithm>
#include <limits>

#include "overlay/wire/env.hpp"

namespace canopy::net {
namespace {

constexpr std::size_t flight_bytes_min = std::size_t{16} << 10;
constexpr std::size_t lossy_flight_bytes_min = std::size_t{5} << 10;
constexpr std::size_t flight_bytes_max = std::size_t{384} << 10;
constexpr Duration queue_time_max = std::chrono::milliseconds(15);
constexpr Duration routed_round_trip = std::chrono::microseconds(750);  // beyond one switch
// The limit keeps this much time's worth at the connection's own rate. A longer round trip may
// come from a queue on the way back, which sending less would not shorten.
constexpr Duration flight_time_min = std::chrono::milliseconds(25);
constexpr Duration flight_step_time = std::chrono::milliseconds(20);
constexpr Duration flight_patience = std::chrono::seconds(1);
constexpr Duration own_queue_max = std::chrono::milliseconds(60);
constexpr Duration long_queue_min = std::chrono::milliseconds(80);  // above a delayed ACK

}  // namespace

std::size_t FlightLimit::write_bytes_max() const noexcept {
  return bytes_ != 0 && bytes_ < flight_bytes_min ? bytes_ / 2
                                                  : std::numeric_limits<std::size_t>::max();
}

bool FlightLimit::is_congested(Duration round_trip) const noexcept {
  return round_trip > shortest_ + shortest_ / 2 + long_queue_min;
}

void FlightLimit::limit_distant_path(const Sample& sample, std::uint64_t elapsed) noexcept {
  const Duration needed = 3 * sample.path + flight_time_min;
  const std::size_t recent = (sample.written - previous_.written) *
                             static_cast<std::uint64_t>(needed.count()) / (elapsed + 1);
  floor_ = std::max(floor_ - floor_ / 8, recent);
  const std::size_t current = bytes_ != 0 ? bytes_ : sample.in_flight;
  if (sample.round_trip > needed + long_queue_min) {
    bytes_ = std::max({current * 3 / 4, floor_, flight_bytes_min});
  } else if (bytes_ != 0) {
    bytes_ = sample.round_trip < 2 * sample.path ? 0 : std::max(bytes_ + bytes_ / 8, floor_);
  }
  // The system's ceiling for a chosen send buffer may be this low.
  if (bytes_ > flight_bytes_max) bytes_ = 0;
}

bool FlightLimit::update(const Sample& sample, MonoTime now) noexcept {
  const Duration round_trip = sample.round_trip;
  const std::size_t before = bytes_;
  const auto elapsed = static_cast<std::uint64_t>((now - updated_at_).count());
  const std::size_t recent = (sample.written - previous_.written) *
                             static_cast<std::uint64_t>(flight_time_min.count()) / (elapsed + 1);
  const bool distant = sample.path >= wire::distant_round_trip;
  if (distant)
    limit_distant_path(sample, elapsed);
  else
    floor_ = (3 * floor_ + std::min(recent, flight_bytes_max)) / 4;
  const bool overflowing =
      sample.retransmissions != previous_.retransmissions && is_congested(round_trip);
  previous_ = sample;
  updated_at_ = now;
  due_at_ = now + std::max(round_trip, flight_step_time);
  shortest_ = std::min(shortest_, round_trip);
  base_ = std::min(base_, round_trip);
  if (distant) return bytes_ != before;
  // Yielding to a short queue that other connections keep would starve this one.
  const bool competes = sample.beside_distant || sample.path >= routed_round_trip;
  const bool queued = round_trip > base_ + base_ / 2 + (competes ? long_queue_min : queue_time_max);
  // A node's other links can cause a short queue even with the smallest limits.
  if (round_trip < base_ + own_queue_max || bytes_ > flight_bytes_min || bytes_ == 0 || overflowing)
    at_minimum_since_ = now;
  if (sample.in_flight >= std::min(flight_bytes_min / 2, write_bytes_max())) used_at_ = now;
  const std::size_t current = bytes_ != 0 ? bytes_ : sample.in_flight;
  if (overflowing && current <= flight_bytes_max) {
    starting_ = false;
    bytes_ = std::max({current / 2, floor_, lossy_flight_bytes_min});
  } else if (now >= at_minimum_since_ + flight_patience) {
    base_ = round_trip;
  } else if (queued && (bytes_ == 0 || bytes_ >= flight_bytes_min)) {
    starting_ = false;
    if (current <= flight_bytes_max) bytes_ = std::max({current * 3 / 4, floor_, flight_bytes_min});
  } else if (now >= used_at_ + flight_patience) {
    starting_ = true;
    bytes_ = flight_bytes_min;
  } else if (bytes_ != 0 && sample.in_flight >= bytes_ / 2) {
    // In a long queue, the next loss is near.
    const std::size_t step = is_congested(round_trip) ? bytes_ / 16 : bytes_ / 4;
    bytes_ += starting_ ? bytes_ : step;
    if (bytes_ > flight_bytes_max) bytes_ = 0;
  }
  return bytes_ != before;
}

}  // namespace canopy::net
