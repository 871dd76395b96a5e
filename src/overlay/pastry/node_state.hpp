// What the parts of one Pastry node share: its constants, its sets of peers,
// what it measured, and its way to the outside. Owned by Pastry; the parts hold
// it by reference and are called on the same thread.
#pragma once

#include <cstdint>
#include <memory>
#include <utility>

#include "base/peer.hpp"
#include "overlay/pastry/config.hpp"
#include "overlay/pastry/counters.hpp"
#include "overlay/pastry/departed.hpp"
#include "overlay/pastry/local_health.hpp"
#include "overlay/pastry/overload_sense.hpp"
#include "overlay/pastry/proximity.hpp"
#include "overlay/pastry/relays.hpp"
#include "overlay/pastry/round_trips.hpp"
#include "overlay/pastry/self_tuning.hpp"
#include "overlay/pastry/state/leaf_set.hpp"
#include "overlay/pastry/state/neighborhood_set.hpp"
#include "overlay/pastry/state/routing_table.hpp"
#include "overlay/wire/env.hpp"

namespace canopy::pastry {

struct NodeState {
  NodeState(const Config& config, PeerRef self, wire::Env& env);
  NodeState(const NodeState&) = delete;
  NodeState& operator=(const NodeState&) = delete;

  MonoTime now() const { return env.now(); }
  const Id& id(PeerRef peer) const { return env.peers().id(peer); }
  bool is_self(PeerRef peer) const { return id(peer) == self_id; }

  // Whether leases, repairs and periodic rounds run.
  bool maintains() const noexcept { return active && config.maintenance; }

  // Numbers requests, so that answers can be told apart. Never 0.
  std::uint32_t next_nonce() noexcept;

  void send(PeerRef to, wire::Message message) { relays.send(to, std::move(message)); }

  // When the answer to a question that is sent now is overdue.
  MonoTime answer_due(PeerRef peer) const {
    return now() + config.probe_timeout + round_trips.for_answer(peer);
  }

  // Whether answers or timers have been late just now, in a ring that is larger than the leaf set.
  bool is_overloaded() const;
  Duration queueing_delay() const;
  // An answer has come this long after the first copy of its question.
  void note_answer_time(PeerRef peer, Duration took);

  // Whether any of the sets holds the peer.
  bool holds(PeerRef peer) const;
  // How many are in the leaf set or the table.
  std::size_t watched() const;
  // The peer with this id in any of the sets, whatever its incarnation.
  PeerRef find(const Id& peer_id) const;
  // Whether somebody is known who is not a leaf. If not, the leaf set holds
  // everybody this node knows: it covers the whole ring.
  bool knows_beyond_leaves() const;
  // The lasting leaves that transient peers have displaced from the leaf set.
  wire::Peers distant_lasting_peers() const;

  // Of the part of the ring that both this node and its neighbour should have in
  // their leaf sets: the same at both if they agree on who is there. Never 0.
  std::uint32_t ring_mark(PeerRef neighbor) const;
  // What this node tells of its leaf set, and of peers that it found dead.
  wire::LeafProbe leaf_probe(std::uint32_t nonce, bool reply) const;
  // What this node tells a peer that looks for others near to itself: its
  // neighbourhood set and, if it knows how far that peer is, others about as far.
  wire::Peers neighbors_for(PeerRef asker) const;

  // Keeps a measured round trip, within the bound on records.
  void measured(PeerRef peer, Duration round_trip);
  // Keeps nothing but what is known of members of the three sets.
  void trim_proximity();
  // Offers a peer whose distance is known to table and neighbourhood.
  void offer_measured(PeerRef peer);

  const Config& config;
  const PeerRef self;
  const Id self_id;
  wire::Env& env;

  LeafSet leaves;
  std::unique_ptr<LeafSet> lasting;  // see lasting_leaves.hpp; null while it equals `leaves`
  RoutingTable table;
  NeighborhoodSet neighborhood;
  Proximity proximity;
  RoundTrips round_trips{config, proximity, env};
  Departed departed;
  Relays relays;
  SelfTuning tuning;
  LocalHealth health;
  OverloadSense overload;
  Counters counters;
  bool active = false;
  bool has_left = false;
  bool leaf_set_changed = false;  // and the application does not know yet
  // A live peer was met that found no place in the leaf set, and nobody has
  // been lost since: the leaf set does not hold everybody.
  bool met_beyond_leaves = false;
  // The neighbour whose mark was the same as this node's at that time.
  PeerRef agreeing;
  MonoTime agreed_at = MonoTime::min();

 private:
  std::uint32_t last_nonce_;
};

}  // namespace canopy::pastry
