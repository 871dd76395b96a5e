// Remembers when this node's latest isolation ended, and when it last evicted leaves. From these
// times, Roots tells a cut in the network from the failure of a single peer. No I/O and no clock.
// Not thread-safe.
#pragma once

#include <algorithm>

#include "base/time.hpp"

namespace canopy::scribe {

class IsolationHistory {
 public:
  void leaf_evicted(MonoTime now) {
    previous_eviction_at_ = last_eviction_at_;
    last_eviction_at_ = now;
  }
  // MonoTime::min() if there has been none since the last cut.
  MonoTime last_eviction_at() const { return last_eviction_at_; }
  // The eviction before the last one, or else the last cut.
  MonoTime earlier_failure_at() const { return std::max(previous_eviction_at_, cut_at_); }

  // Call it when a peer returns. Returns whether two leaves were evicted within the last two
  // heartbeats, which suggests a short cut. It then forgets them, so that each cut counts once.
  [[nodiscard]] bool take_recent_cut(MonoTime now, Duration heartbeat) {
    if (previous_eviction_at_ <= now - cut_heartbeats * heartbeat) return false;
    last_eviction_at_ = MonoTime::min();
    previous_eviction_at_ = MonoTime::min();
    cut_at_ = now;
    return true;
  }

  void isolation_ended(MonoTime now) { ended_at_ = now; }
  // MonoTime::min() if this node has never been isolated.
  MonoTime ended_at() const { return ended_at_; }
  bool ended_within(Duration span, MonoTime now) const { return now < ended_at_ + span; }

  // Whether the isolation has changed the ring: a peer has returned since its end, or a leaf was
  // evicted shortly before its end or later. An isolation must have ended.
  bool has_changed_ring(MonoTime peer_returned_at, Duration heartbeat) const {
    return peer_returned_at >= ended_at_ ||
           last_eviction_at_ > ended_at_ - cut_heartbeats * heartbeat;
  }

 private:
  // An eviction is attributed to a cut that ends within this many heartbeat intervals.
  static constexpr int cut_heartbeats = 2;

  MonoTime last_eviction_at_ = MonoTime::min();
  MonoTime previous_eviction_at_ = MonoTime::min();
  MonoTime cut_at_ = MonoTime::min();
  MonoTime ended_at_ = MonoTime::min();
};

}  // namespace canopy::scribe
