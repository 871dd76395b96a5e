// Measures the bulk data that a node receives on all of its links together. No I/O and no clock.
//
// Many senders and groups may share one downlink. Each sender then sees a rate below the minimum,
// and each group sees long pauses, although the node keeps up and nothing has failed.
#pragma once

#include <map>
#include <vector>

#include "base/peer.hpp"
#include "overlay/scribe/common/config.hpp"
#include "overlay/scribe/common/id_map.hpp"

namespace canopy::scribe {

class IntakeMeter {
 public:
  explicit IntakeMeter(const FlowOptions& flow) : flow_(flow) {}

  // Returns whether to tell the sender now that its link is slow only because it is shared.
  bool add(PeerRef sender, const Id& group, std::size_t bytes, MonoTime now);
  // How long a group may have to wait while the others take their turns.
  Duration turn_time(MonoTime now) const;

  void collect_peers(std::vector<PeerRef>& in_use) const;

 private:
  struct Sender {
    std::size_t bytes = 0;  // halved twice per period, which leaves about one period's worth
    MonoTime told_at = MonoTime::min();
  };

  void age(MonoTime now);

  const FlowOptions& flow_;
  std::map<PeerRef, Sender> senders_;
  std::size_t bytes_ = 0;       // of all senders
  IdHashMap<MonoTime> groups_;  // when each last brought a large message
  MonoTime aged_at_{};
};

}  // namespace canopy::scribe
