// Checks the health of peers by routing a message to each one's id.
#pragma once

#include <functional>
#include <string_view>
#include <vector>

#include <canopy/node.hpp>

#include "base/time.hpp"

namespace canopy::clients {

struct PeerHealth {
  std::string_view state = "unknown";  // or "ok" or "unreachable"
  Duration round_trip{};
  std::size_t hops = 0;
};

// Reports one entry per peer, on the node's executor. Probes at most 1,000 peers, 8 at a time, and
// starts none after 3 seconds; the others stay "unknown".
void probe_peers(Node& node, const std::vector<PeerInfo>& peers,
                 std::function<void(const std::vector<PeerHealth>&)> done);

}  // namespace canopy::clients
