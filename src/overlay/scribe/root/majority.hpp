// Tells whether this node is on the smaller side of a cut, where ordered groups wait.
//
// If both sides numbered messages, one order would be discarded when they meet again. A node cannot
// tell a cut from the death of the others, so it waits for Config::outage_max() and then goes on.
// It judges by the lasting neighbours that it had at the first failure, because the leaf set
// refills. Neighbours that said goodbye, or whose machines refuse connections, run no other side
// and do not count. Equal halves both go on. Not thread-safe.
#pragma once

#include <vector>

#include "overlay/scribe/common/environment.hpp"

namespace canopy::scribe {

class Majority {
 public:
  explicit Majority(Environment& core) : core_(core) {}

  void activated();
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
  // Whether the peer's process is known to have ended, so that it runs no other side.
  bool has_ended(PeerRef peer) const;
  // Whether the other neighbours are more than these and this node together.
  bool is_outnumbered(std::size_t on_this_side) const {
    return neighbors_.size() - on_this_side > on_this_side + 1;
  }
  bool misses_most() const;
  // Once the answer is no, it stays no.
  bool has_started_in_minority();

  Environment& core_;
  std::vector<Neighbor> neighbors_;  // The lasting neighbours at the first failure.
  MonoTime first_failure_at_{};
  MonoTime latest_failure_at_{};
  MonoTime judges_until_ = MonoTime::min();
  // A node that has just started has no failures to go by, only its host's memory.
  MonoTime starts_until_ = MonoTime::min();
};

}  // namespace canopy::scribe
