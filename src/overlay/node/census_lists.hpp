// Combines the peers' answers into the lists of the public interface. Pure functions.
#pragma once

#include <canopy/census.hpp>

#include "overlay/durable/census.hpp"

namespace canopy::node {

GroupList to_group_list(const durable::Census& census);
PeerList to_peer_list(const durable::Census& census);

}  // namespace canopy::node
