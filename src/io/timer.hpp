// The clocks of an event loop, and its one alarm. BootTimer is the machine's, and the simulator has
// another. Used on the loop's thread.
#pragma once

#include <functional>

#include "base/time.hpp"

namespace canopy::node {

class Timer {
 public:
  virtual ~Timer() = default;

  virtual MonoTime now() const = 0;
  virtual WallTime wall_now() const = 0;

  // Call it once, before set().
  virtual void start(std::function<void()> expired) = 0;
  // Expires at this time, and at the earliest in the next turn of the loop. It replaces the
  // previous deadline, and `never` clears that.
  virtual void set(MonoTime deadline) = 0;
  // It never expires again, and no longer keeps the loop running.
  virtual void stop() = 0;
};

}  // namespace canopy::node
