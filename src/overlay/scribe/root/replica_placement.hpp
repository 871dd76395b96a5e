// Chooses the peers that hold a group's state, from this node's view of the ring.
//
// Every state is on the k closest peers, one of which will be the next root. The state of a created
// or deleted group is also on its keepers: the k closest peers that are not transient. In a ring
// without transient peers, the two sets are the same.
#pragma once

#include <span>

#include "overlay/scribe/common/environment.hpp"

namespace canopy::scribe {

// Whether the state must outlive the group's members.
inline bool is_persistent(const wire::GroupState& state) {
  return state.created || state.deleted();
}

inline bool has_peer(std::span<const PeerRef> peers, PeerRef peer) {
  return std::ranges::find(peers, peer) != peers.end();
}

// Returns the keepers, the closest first. It leaves out the `leaving` peers, and this node if it
// departs. Transient peers are chosen only if no other is left.
wire::Peers keepers_of(const Environment& core, const Id& group,
                       std::span<const PeerRef> leaving = {});

// Returns the holders: the k closest peers, followed by the keepers that are not among them.
wire::Peers holders_of(const Environment& core, const Id& group,
                       std::span<const PeerRef> leaving = {});

}  // namespace canopy::scribe
