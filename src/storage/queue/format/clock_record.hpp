// What a partition stores about its clock, so that a wrong system clock cannot expire messages.
// Plain values, packed by base/codec/archive.hpp. Times are the partition's, in Unix milliseconds.
#pragma once

#include <algorithm>
#include <string>
#include <vector>

#include "storage/queue/api/limits.hpp"

namespace canopy::queue {

// The intervals that the clock has stepped over. Nobody knows how much of them has really passed,
// so they do not count towards the age of anything.
struct ClockSteps {
  struct Step {
    Millis from = 0;
    Millis to = 0;
  };

  // `from` must not precede the end of the last step. When there are too many steps, the oldest are
  // merged, which can only lower ages.
  void add(Millis from, Millis to) {
    constexpr std::size_t steps_max = 64;
    all.push_back({from, to});
    if (all.size() <= steps_max) return;
    all[1].from -= all[0].to - all[0].from;
    all.erase(all.begin());
  }

  // The time between `then` and `now` that lies outside the steps. It is never negative.
  Millis age(Millis then, Millis now) const {
    Millis passed = std::max<Millis>(now - then, 0);
    for (const Step& step : all)
      passed -= std::max<Millis>(std::min(step.to, now) - std::max(step.from, then), 0);
    return passed;
  }

  // The latest time that has reached this age. `now` must not precede the end of the last step.
  Millis time_of_age(Millis age, Millis now) const {
    Millis time = now - age;
    for (auto step = all.rbegin(); step != all.rend() && step->to > time; ++step)
      time -= step->to - step->from;
    return time;
  }

  std::vector<Step> all = {};  // disjoint, oldest first
};

struct ClockRecord {
  Millis time = 0;
  // The boot of the machine that wrote the record, and its boot clock at `time`.
  std::string boot = {};
  Millis uptime = 0;
  ClockSteps steps = {};
};

}  // namespace canopy::queue
