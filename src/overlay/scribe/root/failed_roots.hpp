// Remembers failed neighbours that were the roots of groups whose states this node holds, in order
// to find those that died on this side of a partition.
//
// A root that fails near the end of a partition gets no successor on its side, so nobody hands its
// group over to the other side's root. Only the holders of its replicas can tell that root that its
// members may have missed messages. No I/O and no clock. Not thread-safe.
#pragma once

#include <functional>
#include <vector>

#include "base/id.hpp"
#include "base/peer.hpp"
#include "base/time.hpp"

namespace canopy::scribe {

class FailedRoots {
 public:
  void add(PeerRef root, std::vector<Id> groups, MonoTime now);
  // The peer has answered, so it can hand its groups over itself.
  void note_alive(PeerRef peer);
  // The return of a peer marks the end of a partition, unless it is the restart of a failed root.
  void peer_returned(PeerRef peer, const PeerTable& peers, MonoTime now);

  // Judges the failures that are at least `window` old. One is forgotten if no partition has ended
  // since `window` before it. Otherwise its root is probed until `outage_max` after the failure,
  // and then its groups are reported, once. The callbacks must not change this object.
  void review(MonoTime now, Duration window, Duration outage_max,
              const std::function<void(PeerRef)>& probe,
              const std::function<void(const std::vector<Id>&)>& report);

 private:
  struct Failure {
    PeerRef root;
    MonoTime at;
    std::vector<Id> groups;
  };

  std::vector<Failure> failures_;
  MonoTime partition_ended_at_ = MonoTime::min();
};

}  // namespace canopy::scribe
