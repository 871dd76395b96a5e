// Admits a fixed number of events in each time window. Not thread-safe.
#pragma once

#include <cstddef>

#include "storage/queue/api/limits.hpp"

namespace canopy::queue {

class RateLimit {
 public:
  RateLimit(std::size_t events_max, Millis window) : events_max_(events_max), window_(window) {}

  // `now` must not decrease between calls.
  bool admit(Millis now) noexcept {
    if (now >= window_end_) {
      window_end_ = now + window_;
      events_ = 0;
    }
    return ++events_ <= events_max_;
  }

 private:
  std::size_t events_max_;
  Millis window_;
  Millis window_end_ = 0;
  std::size_t events_ = 0;
};

}  // namespace canopy::queue
