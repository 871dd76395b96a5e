// The counters of the links, Pastry and Scribe, under the names that users see.
#pragma once

#include <canopy/inspect.hpp>

#include "node/links/links.hpp"
#include "overlay/scribe/overlay_peer.hpp"

namespace canopy::node {

std::vector<Counter> protocol_counters(const net::LinkCounters& links,
                                       const scribe::OverlayPeer& peer);

}  // namespace canopy::node
