// Combines the peers' answers into the lists of the public interface. Pure functions.
#pragma once

#include <canopy/census.hpp>

#include "overlay/calls/census.hpp"

namespace canopy::node {

GroupList to_group_list(const calls::Census& census);
PeerList to_peer_list(const calls::Census& census);
std::vector<MissingPeer> unanswered_peers(const calls::Census& census);

}  // namespace canopy::node
