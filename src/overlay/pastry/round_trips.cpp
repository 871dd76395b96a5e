#include "overlay/pastry/round_trips.hpp"

#include <algorithm>

namespace canopy::pastry {

// The link knows a round trip before the peer's first answer, but only as far as the next proxy.
Duration RoundTrips::known(PeerRef peer) const {
  return std::max(proximity_.round_trip(peer).value_or(0s), env_.link_status(peer).round_trip);
}

Duration RoundTrips::excess(Duration round_trip) const {
  return std::max<Duration>(std::min(round_trip, config_.round_trip_max) - covered, 0s);
}

// A peer that has not been measured may be as far away as the farthest leaf.
Duration RoundTrips::excess_of(PeerRef peer) const {
  const Duration round_trip = known(peer);
  return proximity_.round_trip(peer) ? excess(round_trip)
                                     : std::max(excess(round_trip), ring_excess_);
}

Duration RoundTrips::probe_timeout(PeerRef peer) const {
  const Duration least = config_.probe_timeout;
  return std::max(proximity_.timeout(peer, least, 4 * least), least + for_answer(peer));
}

bool RoundTrips::is_jump(PeerRef peer, Duration round_trip) const {
  return excess(round_trip) > 0s &&
         round_trip > 2 * proximity_.round_trip(peer).value_or(round_trip);
}

void RoundTrips::note(Duration round_trip) {
  ring_excess_ = std::max(ring_excess_, excess(round_trip));
}

PeerRef RoundTrips::review(const LeafSet& leaves) {
  if (config_.round_trip_max == 0s || env_.now() < review_at_) return {};
  review_at_ = env_.now() + config_.heartbeat_interval;
  return update(leaves);
}

PeerRef RoundTrips::update(const LeafSet& leaves) {
  ring_excess_ = 0s;
  PeerRef farthest;
  for (const Leaf& leaf : leaves.all()) {
    const Duration leaf_excess = excess(known(leaf.peer));
    if (leaf_excess <= ring_excess_) continue;
    ring_excess_ = leaf_excess;
    farthest = leaf.peer;
  }
  return farthest;
}

}  // namespace canopy::pastry
