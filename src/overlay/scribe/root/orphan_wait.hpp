// Estimates until when the children of failed peers, the orphans, may still be looking for a new
// parent. A new root waits for them, because they would miss what it sends before they rejoin.
//
// The children of a process that has ended see their links break, as its neighbours do. Those of a
// process that hangs have to miss its heartbeats first. No I/O and no clock. Not thread-safe.
#pragma once

#include <algorithm>
#include <map>

#include "base/peer.hpp"
#include "base/time.hpp"

namespace canopy::scribe {

class OrphanWait {
 public:
  // How long orphans need after their parent's eviction if no link has broken.
  static Duration after_silence(Duration heartbeat) { return 5 * heartbeat / 4; }

  void link_broke(PeerRef leaf, MonoTime now) { broken_at_[leaf] = now; }

  // Returns how long this peer's orphans need, without the round trips. A link that broke more than
  // three heartbeats ago does not explain the failure, and is forgotten.
  [[nodiscard]] Duration peer_failed(PeerRef peer, MonoTime now, Duration heartbeat) {
    std::erase_if(broken_at_, [&](const auto& link) { return link.second + 3 * heartbeat < now; });
    return broken_at_.contains(peer) ? heartbeat / 4 : after_silence(heartbeat);
  }

  void extend_to(MonoTime time) { until_ = std::max(until_, time); }
  // No group's RootRecord::orphans_until is later than this.
  MonoTime until() const { return until_; }

 private:
  MonoTime until_{};
  std::map<PeerRef, MonoTime> broken_at_;
};

}  // namespace canopy::scribe
