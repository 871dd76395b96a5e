#include "node/links/path_length.hpp"

#include <algorithm>
#include <chrono>

namespace canopy::net {
namespace {

constexpr Duration steady_time = std::chrono::milliseconds(600);
constexpr unsigned steady_samples_min = 4;
// What a detour adds to twice the known round trip. The smaller margin suffices if the rate has
// halved, which a queue of the connection's own making does not cause.
constexpr Duration detour_margin = std::chrono::milliseconds(120);
constexpr Duration slowed_detour_margin = std::chrono::milliseconds(45);  // above a delayed ACK

std::uint64_t rate_over(std::uint64_t bytes, Duration span) noexcept {
  return bytes * 1'000'000 / static_cast<std::uint64_t>(span.count());
}

}  // namespace

void PathLength::update(const Sample& sample, MonoTime now) noexcept {
  shortest_ = sample.shortest;
  if (3 * sample.round_trip < 2 * detour_ || 2 * shortest_ > detour_) detour_ = {};
  if (now >= period_start_ + steady_time) {
    best_rate_ = std::max(best_rate_ - best_rate_ / 16,
                          rate_over(sample.written - period_written_, now - period_start_));
    period_written_ = sample.written;
    period_start_ = now;
  }
  if (std::chrono::abs(sample.round_trip - steady_.round_trip) > steady_.round_trip / 12 ||
      sample.retransmissions != steady_.retransmissions) {
    steady_ = sample;
    steady_since_ = now;
    steady_samples_ = 0;
  }
  if (++steady_samples_ < steady_samples_min || now < steady_since_ + steady_time) return;
  const bool slowed =
      sample.backlogged && steady_.backlogged &&
      2 * rate_over(sample.written - steady_.written, now - steady_since_) < best_rate_;
  if (sample.round_trip > 2 * round_trip() + (slowed ? slowed_detour_margin : detour_margin))
    detour_ = sample.round_trip;
}

}  // namespace canopy::net
