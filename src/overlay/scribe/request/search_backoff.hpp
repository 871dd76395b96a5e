// Spaces out the searches of an AnycastLine whose messages wait for a member with room.
//
// Busy members call the line when they have room, so these searches only have to find new members.
// The pause doubles with each search that finds nobody. `retry` is always
// Config::request_retry_interval. No I/O and no clock. Not thread-safe.
#pragma once

#include <algorithm>

#include "base/time.hpp"

namespace canopy::scribe {

class SearchBackoff {
 public:
  static Duration shortest_pause(Duration retry) { return retry / 512; }
  static Duration longest_pause(Duration retry) { return retry / 8; }

  explicit SearchBackoff(Duration retry) : pause_(shortest_pause(retry)) {}

  // No search may start before this time.
  MonoTime paused_until() const noexcept { return paused_until_; }

  // A search has found nobody. Searches that end during a pause do not lengthen it.
  void pause(MonoTime now, Duration retry) {
    if (now < paused_until_) return;
    paused_until_ = now + pause_;
    pause_ = std::min(2 * pause_, longest_pause(retry));
  }
  // Ends the current pause, but keeps the length of the next one.
  void resume() noexcept { paused_until_ = MonoTime::min(); }
  // Ends the current pause, and makes the next one the shortest.
  void reset(Duration retry) {
    pause_ = shortest_pause(retry);
    resume();
  }

  // Searches that widen the set of members (OpenSearches::Search::widens) have a further pause.
  bool may_widen(MonoTime now) const noexcept { return now >= widen_at_; }
  void pause_widening(MonoTime until) noexcept { widen_at_ = until; }

 private:
  Duration pause_;  // The length of the next pause.
  MonoTime paused_until_ = MonoTime::min();
  MonoTime widen_at_ = MonoTime::min();
};

}  // namespace canopy::scribe
