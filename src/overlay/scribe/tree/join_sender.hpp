// Sends this node's JOINs towards the roots of their groups, and says when to repeat them.
//
// The pause between two attempts doubles up to Config::join_retry_max. After two unanswered
// attempts, a JOIN takes a random first hop, in case the usual route is at fault. The number of
// JOINs in flight is limited (join_window.hpp). The owner calls send() again for each group that
// take_due() or take_ready() returns, until it calls stop().
//
// A part of Tree, which passes its Environment in to keep each node small. Not thread-safe.
#pragma once

#include <algorithm>
#include <cstdint>
#include <vector>

#include "overlay/scribe/tree/join_window.hpp"
#include "overlay/scribe/tree/tree_access.hpp"

namespace canopy::scribe {

class JoinSender {
 public:
  // A nonce matches answers to their JOIN, and orders JOINs and Leaves. It is never 0.
  std::uint32_t next_nonce() noexcept {
    ++last_nonce_;
    if (last_nonce_ == 0) ++last_nonce_;
    return last_nonce_;
  }
  std::uint32_t last_nonce() const noexcept { return last_nonce_; }

  // Makes one attempt for a group that is looking for a parent. If the window is full, the group
  // waits for take_ready(). While this node is inactive, or `is_closest` to the group's id, it has
  // nobody to send to, and only the next attempt is scheduled.
  void send(Environment& core, const TreeAccess& access, Group& group, const Id& id,
            bool is_closest);
  // Sets the time of the next attempt. Returns false if timers are off (Config::maintenance).
  bool schedule(Environment& core, const Id& id, MonoTime at) {
    return core.start_timer(retries_, id, at);
  }
  void stop(const Id& id) {
    retries_.cancel(id);
    window_.leave(id);
  }

  // Returns the groups whose next attempt is due.
  std::vector<Id> take_due(MonoTime now) { return retries_.take_due(now); }
  MonoTime next_deadline() const { return std::min(retries_.next(), window_.next_deadline()); }

  // Returns the groups that have waited for the window, and that it has room for now.
  std::vector<Id> take_ready(MonoTime now) { return window_.take_ready(now); }
  const JoinWindow& window() const noexcept { return window_; }

 private:
  void schedule_retry(Environment& core, const Group& group, const Id& id);

  std::uint32_t last_nonce_ = 0;
  DeadlineSet<Id> retries_;
  JoinWindow window_;
};

}  // namespace canopy::scribe
