#include "files/commands/pace_watch.hpp"

#include <algorithm>
#include <utility>
#include <vector>

namespace canopy::files {
namespace {

using namespace std::chrono_literals;

// An outlier exceeds this multiple of the median, plus a margin for noise.
constexpr int outlier_factor = 4;
constexpr Duration queueing_margin = 15ms;
// While one host holds the stream back, the others have next to no queue.
constexpr Duration idle_queueing_max = 20ms;
constexpr Duration lag_margin = 120ms;
// How long the signs must last. Lag alone also finds links that drop packets instead of queueing.
constexpr Duration queued_time = 350ms;
constexpr Duration behind_time = 3s;
constexpr Duration observation_life = 3s;
constexpr Duration rate_span = 1s;
constexpr Duration history_span = 10s;
constexpr Duration suspension_time = 1min;
constexpr double gain_min = 1.6;
constexpr double remaining_seconds_min = 2;

Duration lower_median(std::vector<Duration> values) {
  std::ranges::sort(values);
  return values[(values.size() - 1) / 2];
}

}  // namespace

void PaceWatch::observe(const std::string& receiver, Duration round_trip, Duration lag,
                        MonoTime now) {
  if (round_trip == Duration::zero() || is_suspended(receiver)) return;
  Signs& signs = signs_[receiver];
  signs.round_trip_min = std::min(signs.round_trip_min, round_trip);
  const std::size_t slot = signs.samples++ % signs.lags.size();
  signs.round_trips[slot] = round_trip;
  signs.lags[slot] = lag;
  const Duration usual = lower_median({signs.round_trips.begin(), signs.round_trips.end()});
  signs.queueing = std::max(usual - signs.round_trip_min, Duration());
  signs.lag = lower_median({signs.lags.begin(), signs.lags.end()});
  signs.observed_at = now;
}

std::set<std::string> PaceWatch::find_outliers(MonoTime now) {
  std::vector<Duration> queues;
  std::vector<Duration> lags;
  distance_ = {};
  for (const auto& [receiver, signs] : signs_) {
    if (now > signs.observed_at + observation_life) continue;
    queues.push_back(signs.queueing);
    lags.push_back(signs.lag);
    distance_ = std::max(distance_, signs.round_trip_min);
  }
  if (queues.size() < 2) return {};
  const Duration queueing_max = outlier_factor * lower_median(queues) + queueing_margin;
  const Duration lag_min = lag_margin + 8 * distance_;
  const Duration lag_max = outlier_factor * lower_median(lags) + lag_min;
  const bool most_are_idle = lower_median(queues) <= idle_queueing_max;
  std::set<std::string> outliers;
  for (auto& [receiver, signs] : signs_) {
    const MonoTime at = signs.observed_at;
    const auto lasts = [at](bool holds, MonoTime& since, Duration time) {
      since = holds ? std::min(since, at) : never;
      return holds && at - since >= time;
    };
    const bool queued = lasts(most_are_idle && signs.queueing > queueing_max && signs.lag > lag_min,
                              signs.queued_since, queued_time + 4 * distance_);
    const bool behind = lasts(signs.lag > lag_max, signs.behind_since, behind_time);
    if ((queued || behind) && now <= at + observation_life) outliers.insert(receiver);
  }
  return outliers;
}

double PaceWatch::rate_since(MonoTime start) const {
  const auto first =
      std::ranges::find_if(history_, [start](const auto& point) { return point.first >= start; });
  const std::chrono::duration<double> span = history_.back().first - first->first;
  return static_cast<double>(history_.back().second - first->second) / std::max(span.count(), 1e-3);
}

void PaceWatch::review(std::uint64_t streamed, std::uint64_t remaining, MonoTime now) {
  history_.emplace_back(now, streamed);
  while (history_.front().first < now - history_span) history_.pop_front();
  const std::set<std::string> outliers = find_outliers(now);
  const Duration span = rate_span + 4 * distance_;
  const double rate = rate_since(now - span);
  if (!outliers.empty() && now >= next_trial_at_ &&
      static_cast<double>(remaining) > remaining_seconds_min * rate) {
    if (on_trial_.empty()) rate_before_ = rate;
    trial_ends_at_ = now + 2 * span;
    readmit_at_ = now + suspension_time + 1000 * distance_;
    for (const std::string& receiver : outliers) {
      suspended_.insert(receiver);
      on_trial_.insert(receiver);
      signs_.erase(receiver);
    }
  }
  if (now >= readmit_at_) suspended_.clear();
  if (on_trial_.empty() || now < trial_ends_at_) return;
  const std::set<std::string> tried = std::exchange(on_trial_, {});
  if (rate >= gain_min * rate_before_ || remaining == 0) return;
  for (const std::string& receiver : tried) suspended_.erase(receiver);
  next_trial_at_ = now + pause_;
  pause_ = std::min<Duration>(4 * pause_, 10min);
}

}  // namespace canopy::files
