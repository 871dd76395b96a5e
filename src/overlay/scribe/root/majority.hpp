// Tells whether this node is on the smaller side of a cut, where ordered groups wait.
//
// If both sides numbered messages, one order would be discarded when they meet again. A node cannot
// tell a cut from the death of the others, so it waits until they return or are forgotten. Of equal
// sides, the one with the lowest id goes on. Neighbours that said goodbye, or whose machines refuse
// connections, run no other side and do not count.
//
// For Config::outage_max() after a failure, it judges by the lasting neighbours that it had then,
// because the leaf set refills. Otherwise it relies on its host's memory. Not thread-safe.
#pragma once

#include <vector>

#include "overlay/scribe/common/environment.hpp"

namespace canopy::scribe {

class Majority {
 public:
  explicit Majority(Environment& core) : core_(core) {}

  void leaf_failed(PeerRef peer);
  void peer_failed(PeerRef peer);
  // Call it when the leaf set has changed. Returns the time at which a cut was noticed, if this
  // node was in the minority and its neighbours are now back.
  std::optional<MonoTime> review();
  // Whether no neighbour is missing. The host's view is not enough, because it may take a failed
  // peer for replaced if the ring has just grown.
  bool is_ring_whole() const { return !is_judging() && core_.events.ring_standing().is_whole(); }

  // Whether this node is known to be in a minority, so that a root must not continue its order.
  bool is_lost();
  // Whether enough neighbours have answered since the latest failure to start an order. If not,
  // the silent ones are probed.
  bool is_confirmed();

 private:
  struct Neighbor {
    Id id;
    bool is_missing = false;
  };

  // Whether a recent failure may have been a cut, so that `neighbors_` is valid.
  bool is_judging() const { return core_.now() < judges_until_; }
  Id own_id() const { return core_.env.peers().id(core_.self); }
  // Whether the peer's process is known to have ended, so that it runs no other side.
  bool has_ended(PeerRef peer) const;
  // Whether the other neighbours would go on, and not these together with this node.
  bool is_outvoted(const std::vector<Id>& on_this_side) const;
  bool misses_most() const;

  Environment& core_;
  std::vector<Neighbor> neighbors_;  // The lasting neighbours at the first failure.
  MonoTime first_failure_at_{};
  MonoTime latest_failure_at_{};
  MonoTime judges_until_ = MonoTime::min();
  bool awaits_return_ = false;  // is_lost() has said so because of the host's memory.
};

}  // namespace canopy::scribe
