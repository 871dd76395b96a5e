// Keeps strangers from filling the log: so many lines a second, then silence
// and a count. One thread.
#pragma once

#include "base/text/log_rate.hpp"
#include "io/clock.hpp"

namespace canopy::net {

class LogLimit : public LogRate {
 public:
  // Whether one more line may be written now.
  bool allow() noexcept { return LogRate::allow(mono_now()); }
};

}  // namespace canopy::net
