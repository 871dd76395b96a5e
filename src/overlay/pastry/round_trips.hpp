// Lengthens a node's timeouts by the round trips that it measures.
//
// The configured times cover round trips up to `covered`. A wait grows by a multiple of the excess
// over that, and round trips count up to Config::round_trip_max. A wait for one peer follows that
// peer's round trip. A wait for the ring follows that of the farthest leaf, because the leaves are
// a random sample of the ring. Not thread-safe.
#pragma once

#include "overlay/pastry/config.hpp"
#include "overlay/pastry/proximity.hpp"
#include "overlay/pastry/state/leaf_set.hpp"
#include "overlay/wire/env.hpp"

namespace canopy::pastry {

class RoundTrips {
 public:
  static constexpr Duration covered = 100ms;

  RoundTrips(const Config& config, const Proximity& proximity, wire::Env& env)
      : config_(config), proximity_(proximity), env_(env) {}

  // These return the additional time for an answer from this peer, or from any peer.
  Duration for_answer(PeerRef peer) const { return answer_trips * excess_of(peer); }
  Duration for_answer() const { return answer_trips * ring_excess_; }
  // These return that for an operation, which crosses the ring and may meet a failed peer.
  Duration for_operation(PeerRef contact) const { return operation_trips * excess_of(contact); }
  Duration for_operation() const { return operation_trips * ring_excess_; }

  // How long to wait for the answer to a probe or heartbeat.
  Duration probe_timeout(PeerRef peer) const;

  // Whether the sample is over twice the peer's known round trip, and long enough to matter.
  bool is_jump(PeerRef peer, Duration round_trip) const;

  // Some peer is this far away. That counts for the ring until the next review.
  void note(Duration round_trip);
  // Updates the ring's round trip, at most once per heartbeat interval. Returns the leaf that
  // lengthens the timeouts, if any. The caller measures it again, so that one slow answer does not
  // count for ever.
  PeerRef review(const LeafSet& leaves);
  // As review(), but without waiting for the interval.
  PeerRef update(const LeafSet& leaves);

 private:
  // TCP takes two round trips to repeat a lost packet. Three such waits also cover a new connection
  // with TLS.
  static constexpr int answer_trips = 3;
  // Four waits detect a failure. The rest is for routing and for the new root's search.
  static constexpr int operation_trips = 4 * answer_trips + 12;

  Duration known(PeerRef peer) const;  // It returns zero if the round trip is unknown.
  Duration excess(Duration round_trip) const;
  Duration excess_of(PeerRef peer) const;

  const Config& config_;
  const Proximity& proximity_;
  wire::Env& env_;
  Duration ring_excess_{};
  MonoTime review_at_ = MonoTime::min();
};

}  // namespace canopy::pastry
