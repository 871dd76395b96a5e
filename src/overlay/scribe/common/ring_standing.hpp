// What a peer's host knows about the rest of its cluster, also from before a restart.
// A neighbour is *lasting* if it is not a transient peer. A plain value.
#pragma once

#include <cstddef>

namespace canopy::scribe {

struct RingStanding {
  // Lasting neighbours that have failed or not returned, and were neither replaced nor forgotten.
  std::size_t missing = 0;
  // The lasting neighbours in the ring, without this peer.
  std::size_t present = 0;
  // Whether the peer has met most of its seeds, or of its former neighbours, since its start.
  bool has_met_majority = true;
  // Those of the missing ones that may still be running, because their hosts do not answer.
  std::size_t silent = 0;
  // Whether one of those has a lower id than this peer and all present neighbours.
  bool lacks_lowest_id = false;

  // Whether the silent peers would go on with ordered groups, if they were the other side of a cut.
  bool is_outvoted() const noexcept { return silent + (lacks_lowest_id ? 1 : 0) > present + 1; }
  bool is_minority() const noexcept { return missing > present; }
  // The rest of the cluster may have changed definitions without this peer's knowledge.
  bool rights_may_be_stale() const noexcept { return is_minority() || !has_met_majority; }
  // Only then does a search that finds no definition prove that there is none.
  bool is_whole() const noexcept { return missing == 0 && has_met_majority; }
};

}  // namespace canopy::scribe
