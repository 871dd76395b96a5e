// Limits the JOINs that a node has in flight. When a parent of many groups fails, their JOINs would
// otherwise fill the links to the other peers, and delay the heartbeats that prove this node alive.
// A JOIN leaves the window when it is answered or after a short time, so JOINs that find no root do
// not block the others. No I/O. Not thread-safe.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <vector>

#include "base/id.hpp"
#include "overlay/scribe/common/deadline_set.hpp"

namespace canopy::scribe {

class JoinWindow {
 public:
  static constexpr std::size_t joins_max = 512;
  static constexpr Duration stay_max = std::chrono::milliseconds(100);

  // Returns true if the group's JOIN has got a place in the window, and may be sent now. Otherwise
  // take_ready() returns the group later.
  bool enter(const Id& group, MonoTime now) {
    in_flight_.take_due(now);
    if (in_flight_.size() >= joins_max) {
      if (!waiting_.contains(group)) waiting_.schedule(group, now);
      return false;
    }
    waiting_.cancel(group);
    in_flight_.schedule(group, now + stay_max);
    return true;
  }

  void leave(const Id& group) {
    in_flight_.cancel(group);
    waiting_.cancel(group);
  }

  // Returns the groups that there is room for now, longest waiting first. They still have to
  // enter().
  std::vector<Id> take_ready(MonoTime now) {
    in_flight_.take_due(now);
    return waiting_.take_due(now, std::min(joins_max - in_flight_.size(), slice_items_max));
  }

  bool has_waiting() const noexcept { return waiting_.size() != 0; }
  MonoTime next_deadline() const {
    if (!has_waiting()) return never;
    return in_flight_.size() < joins_max ? waiting_.next() : in_flight_.next();
  }

 private:
  DeadlineSet<Id> in_flight_;  // Each deadline is the time at which the JOIN leaves the window.
  DeadlineSet<Id> waiting_;    // Each deadline is the time at which the group began to wait.
};

}  // namespace canopy::scribe
