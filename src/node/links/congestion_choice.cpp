#include "node/links/congestion_choice.hpp"

#include <chrono>
#include <utility>

#include "overlay/wire/env.hpp"

namespace canopy::net {
namespace {

constexpr Duration loss_memory = std::chrono::seconds(2);
constexpr Duration queue_time_min = std::chrono::milliseconds(5);
constexpr unsigned held_back_max = 3;  // samples in a row
constexpr Duration bbr_memory = std::chrono::minutes(1);

}  // namespace

bool CongestionChoice::update(const Sample& sample, MonoTime now) noexcept {
  const bool queued = sample.round_trip > sample.path + sample.path / 16 + queue_time_min;
  held_back_ = sample.backlogged && !sample.slow_start && !queued ? held_back_ + 1 : 0;
  // The retransmissions of one loss may take a few round trips.
  const bool lost =
      std::exchange(retransmissions_, sample.retransmissions) != sample.retransmissions &&
      now > loss_at_ + 4 * sample.round_trip;
  const bool lossy = lost && now < std::exchange(loss_at_, now) + loss_memory;
  if (lossy || held_back_ >= held_back_max || (algorithm_ == Algorithm::bbr && sample.backlogged))
    bbr_until_ = now + bbr_memory;
  const Algorithm before = algorithm_;
  if (sample.detour) {
    algorithm_ = Algorithm::restarted_cubic;
    bbr_until_ = now;
  } else if (sample.path < wire::distant_round_trip) {
    algorithm_ = sample.beside_distant ? Algorithm::system_but_bbr : Algorithm::system;
  } else {
    algorithm_ = now < bbr_until_ ? Algorithm::bbr : Algorithm::cubic;
  }
  return algorithm_ != before;
}

}  // namespace canopy::net
