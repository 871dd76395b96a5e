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

  // Returns the senders to tell now that their links are slow only because they are shared.
  std::vector<PeerRef> add(PeerRef sender, const Id& group, std::size_t bytes, MonoTime now);
  // Returns how long a group may have to wait while the others take their turns. That is zero
  // unless many groups are receiving large messages.
  Duration turn_time(MonoTime now) const;

 private:
  void age(MonoTime now);

  const FlowOptions& flow_;
  // Bytes are halved twice per period, which leaves about one period's worth.
  std::map<PeerRef, std::size_t> senders_;
  std::size_t bytes_ = 0;       // The sum over all senders.
  IdHashMap<MonoTime> groups_;  // When each group last brought a large message.
  MonoTime aged_at_{};
  MonoTime told_at_{};
};

}  // namespace canopy::scribe
