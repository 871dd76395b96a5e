// Exponential backoff between attempts. Reads no clock. Not thread-safe.
#pragma once

#include <algorithm>
#include <chrono>

namespace canopy::store {

class Backoff {
 public:
  using Pause = std::chrono::milliseconds;

  Backoff(Pause first, Pause longest) : first_(first), longest_(longest) {}

  // Returns the pause after a failure at `now`. It doubles with each failure, and starts over
  // when there was none for twice the longest pause.
  template <class TimePoint>
  Pause after_failure(TimePoint now) {
    const auto time = std::chrono::duration_cast<Pause>(now.time_since_epoch());
    if (time - last_failure_ > 2 * longest_) reset();
    last_failure_ = time;
    return next();
  }

  // For a caller that knows when an attempt has succeeded, and then calls reset().
  Pause next() { return pause_ = std::clamp(2 * pause_, first_, longest_); }
  void reset() { pause_ = {}; }

 private:
  Pause first_;
  Pause longest_;
  Pause pause_{};
  Pause last_failure_{};
};

}  // namespace canopy::store
