// Finds the receivers that slow a stream down. No I/O and no clock.
//
// Being behind does not identify them, because everyone that a slow host relays to is just as far
// behind. But the stream queues in front of that host, which lengthens the round trips of its
// reports. Such a receiver is suspended on trial, and returns unless the stream then gets faster.
// It also returns after a minute or more, in case its trouble has passed.
#pragma once

#include <array>
#include <deque>
#include <map>
#include <set>
#include <string>

#include "base/time.hpp"

namespace canopy::files {

class PaceWatch {
 public:
  // `lag` is the age of the oldest parcel that the receiver has not seen.
  void observe(const std::string& receiver, Duration round_trip, Duration lag, MonoTime now);
  // `streamed` is the number of bytes so far, and `remaining` an upper bound for the rest.
  void review(std::uint64_t streamed, std::uint64_t remaining, MonoTime now);
  bool is_suspended(const std::string& receiver) const { return suspended_.contains(receiver); }

 private:
  struct Signs {
    Duration round_trip_min = Duration::max();
    std::array<Duration, 3> round_trips{};  // the latest ones, because the stream comes in bursts
    std::array<Duration, 3> lags{};
    std::size_t samples = 0;
    Duration queueing{};
    Duration lag{};
    MonoTime observed_at{};
    MonoTime queued_since = never;
    MonoTime behind_since = never;
  };

  std::set<std::string> find_outliers(MonoTime now);
  double rate_since(MonoTime start) const;

  std::map<std::string, Signs> signs_;
  std::deque<std::pair<MonoTime, std::uint64_t>> history_;  // of `streamed`
  std::set<std::string> suspended_;
  std::set<std::string> on_trial_;
  Duration distance_{};     // the longest idle round trip
  double rate_before_ = 0;  // the trial, in bytes per second
  MonoTime trial_ends_at_{};
  MonoTime next_trial_at_{};
  MonoTime readmit_at_ = never;
  Duration pause_ = std::chrono::seconds(5);  // after the next trial that gains nothing
};

}  // namespace canopy::files
