// Watches the peers that have withdrawn an epoch of a group whose root this node is, until they
// have published that epoch's messages again (roots_isolation.cpp).
//
// If such a peer dies first, nothing else would show that acknowledged messages are missing.
// No I/O and no clock. Not thread-safe.
#pragma once

#include <functional>
#include <map>
#include <vector>

#include "base/id.hpp"
#include "base/peer.hpp"
#include "base/time.hpp"

namespace canopy::scribe {

class Resenders {
 public:
  void watch(PeerRef peer, const Id& group, MonoTime now);
  // The peer has answered a probe. Once it has finished resending, it is no longer watched.
  void on_reply(PeerRef peer, bool is_resending, MonoTime now);
  // Probes each peer, but gives up those that have been silent for `outage_max`, and reports their
  // groups. The callbacks must not change this object.
  void review(MonoTime now, Duration outage_max, const std::function<void(PeerRef)>& probe,
              const std::function<void(const std::vector<Id>&)>& report);

 private:
  struct Watched {
    MonoTime heard_at{};
    std::vector<Id> groups;
  };

  std::map<PeerRef, Watched> watched_;
};

}  // namespace canopy::scribe
