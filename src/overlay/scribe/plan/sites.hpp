// Tells the sites of a plan's peers apart by round trips, so that a ring needs no --zone.
//
// Each peer names the lowest id among itself and its near neighbours. Peers that these names
// connect form a site. Ids are shortened to their first 64 bits. Pure functions.
#pragma once

#include <cstdint>
#include <vector>

#include "overlay/pastry/state/neighborhood_set.hpp"

namespace canopy::scribe {

// Returns the lowest id among this peer and its near neighbours.
std::uint64_t site_mark(PeerRef self, const pastry::NeighborhoodSet& neighbors,
                        const PeerTable& peers);

struct SiteReport {
  std::uint64_t id = 0;
  std::uint64_t mark = 0;  // The peer's site_mark(), or 0 if it has named none.
};

// Returns each peer's site. All peers that are alone in theirs share the site 0.
std::vector<std::uint64_t> find_sites(const std::vector<SiteReport>& reports);

}  // namespace canopy::scribe
