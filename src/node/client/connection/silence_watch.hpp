// Notices that a daemon has stopped answering although its connection is open, as when it hangs or
// its host is cut off. It counts checks instead of time, so that a client which has itself been
// paused first reads what has come. No I/O.
#pragma once

#include <chrono>
#include <cstdint>
#include <utility>

namespace canopy::client {

class SilenceWatch {
 public:
  static constexpr std::chrono::seconds check_interval{2};
  enum class Step : std::uint8_t { none, ask_for_echo, report_silence, report_return };

  // Takes the number of answers so far.
  Step check(std::uint64_t answers) noexcept {
    if (std::exchange(answers_, answers) != answers)
      return std::exchange(quiet_checks_, 0) >= silent_checks ? Step::report_return : Step::none;
    if (quiet_checks_ == silent_checks) return Step::none;
    ++quiet_checks_;
    if (quiet_checks_ == 1) return Step::ask_for_echo;
    return quiet_checks_ == silent_checks ? Step::report_silence : Step::none;
  }

 private:
  static constexpr int silent_checks = 3;

  std::uint64_t answers_ = 0;
  int quiet_checks_ = 0;
};

}  // namespace canopy::client
