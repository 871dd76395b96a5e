// Maintains NodeState::lasting, the leaf set that this node would have in a ring without transient
// peers. Root states are kept there, and it holds the ring together if all transient peers fail.
//
// It works like the leaf set. Leaf probes name its members, a peer enters once it has answered a
// probe, and changes are announced to the leaves, which pass them on through a crowd of any size.
// A node that has never had a transient leaf stores and sends nothing for it. Not thread-safe.
#pragma once

#include "overlay/pastry/node_state.hpp"
#include "overlay/pastry/prober.hpp"

namespace canopy::pastry {

class LastingLeaves {
 public:
  LastingLeaves(NodeState& state, Prober& prober) : state_(state), prober_(prober) {}

  // The peer is a live member of the ring, and is about to be offered to the leaf set.
  void admit(PeerRef peer);
  // Probes the candidates that belong in the set.
  void consider(const wire::Peers& candidates);
  void remove(PeerRef peer);
  // If the set has changed since the last call, sends it to the peers that need to know.
  void announce_changes();

 private:
  bool is_candidate(PeerRef peer) const;

  NodeState& state_;
  Prober& prober_;
  // The set has gained or lost a peer since the last call of announce_changes().
  bool gained_ = false;
  bool lost_ = false;
};

}  // namespace canopy::pastry
