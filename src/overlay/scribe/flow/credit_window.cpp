#include "overlay/scribe/flow/credit_window.hpp"

#include <algorithm>

#include "overlay/wire/env.hpp"

namespace canopy::scribe {
namespace {

// A slow group keeps only this much time's worth in flight, so that it moves in small steps.
constexpr Duration window_time = std::chrono::milliseconds(250);
// Between machines, one connection must be able to pause without stopping the others.
constexpr Duration remote_window_time = std::chrono::milliseconds(800);
constexpr Duration remote_window_time_max = std::chrono::seconds(4);
constexpr int round_trips_per_window = 8;
// The first window sustains this rate (400 Mbit/s) over one round trip.
constexpr std::size_t first_bytes_per_microsecond = 50;
// Before its children have answered, a root does not know how large a window they can take.
constexpr std::size_t first_window_max = std::size_t{8} << 20;

}  // namespace

void CreditWindow::start(const Config& config, Duration distance, std::size_t limit) noexcept {
  const std::size_t wanted =
      static_cast<std::size_t>(distance.count()) * first_bytes_per_microsecond;
  bytes_ = std::min({std::max(config.window_min, wanted), first_window_max, limit});
}

void CreditWindow::update(const Config& config, const Sample& sample, Duration distance,
                          std::size_t limit) noexcept {
  const Duration elapsed = std::max(sample.elapsed, Duration(1));
  shortest_ = std::min(shortest_, elapsed);
  const auto delivered_in = [&](Duration time) -> std::size_t {
    return sample.delivered * static_cast<std::uint64_t>(time.count()) /
           static_cast<std::uint64_t>(elapsed.count());
  };
  const Duration usual_time = distance == Duration::zero() ? window_time : remote_window_time;
  const std::size_t usual = std::min(delivered_in(usual_time), config.window_usual);
  const std::size_t twice_the_path = delivered_in(2 * shortest_);
  std::size_t wanted = std::max({config.window_min, usual, twice_the_path});
  if (distance >= wire::distant_round_trip) {
    const Duration horizon =
        std::min(remote_window_time + round_trips_per_window * distance, remote_window_time_max);
    // The first marks understate the rate, and a sudden cut would leave the links idle.
    const std::size_t cut = elapsed > horizon ? std::min(bytes_, sample.returned / 2) : 0;
    wanted = std::max({wanted, delivered_in(horizon), bytes_ - cut});
  }
  bytes_ = std::min(wanted, limit);
}

void CreditWindow::restrict_to(std::size_t limit) noexcept { bytes_ = std::min(bytes_, limit); }

}  // namespace canopy::scribe
