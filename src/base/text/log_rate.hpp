// Allows ten log lines per second, and counts the others. Not thread-safe.
#pragma once

#include <cstdint>

#include "base/time.hpp"

namespace canopy {

class LogRate {
 public:
  // Whether one more line may be written now.
  bool allow(MonoTime now) noexcept {
    if (now - second_began_ >= std::chrono::seconds(1)) {
      second_began_ = now;
      lines_ = 0;
    }
    if (lines_ >= lines_per_second_max) {
      ++suppressed_;
      return false;
    }
    ++lines_;
    return true;
  }

  // Lines left out since the last call.
  std::uint64_t take_suppressed() noexcept {
    const std::uint64_t count = suppressed_;
    suppressed_ = 0;
    return count;
  }

 private:
  static constexpr int lines_per_second_max = 10;
  MonoTime second_began_{};
  int lines_ = 0;
  std::uint64_t suppressed_ = 0;
};

}  // namespace canopy
