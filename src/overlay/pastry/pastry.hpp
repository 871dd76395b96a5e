// One Pastry node: routes messages to the live node whose id is numerically
// closest to a key.
//
// Rowstron and Druschel (Middleware 2001) for state and routing; MSPastry
// (Castro, Costa, Rowstron, DSN 2004) for activation, failure detection and
// per-hop acks; one joiner at a time after Lu, Merz and Weidenbach.
// Sans-I/O: the host feeds received messages and ticks, and is asked through
// Env to send and to wake. Not thread-safe. The config, Env and Application
// must outlive it.
#pragma once

#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "base/peer.hpp"
#include "overlay/pastry/parts.hpp"
#include "overlay/wire/env.hpp"

namespace canopy::pastry {

class Pastry {
 public:
  Pastry(const Config& config, PeerRef self, wire::Env& env, Application& application);
  ~Pastry();
  Pastry(const Pastry&) = delete;
  Pastry& operator=(const Pastry&) = delete;

  // --- Life ---
  void found();                     // the first node: active at once
  void join(wire::Peers contacts);  // any of them will do; retried until active
  void add_contact(PeerRef peer);   // a further contact for a join under way
  void depart();                    // says goodbye to everybody who knows this node
  // Of a peer that may be in another ring of the cluster: if it is, the two become
  // one, beginning where this node's place is in the other.
  void meet(PeerRef peer);
  // Whether the leaf set may be about to grow: a meeting is under way, or candidates are probed.
  bool expects_leaves() const;
  bool active() const noexcept;
  // Whether an active peer has answered this joining node, and has not failed since.
  bool has_found_ring() {
    const Joiner* joiner = parts_.activation.joiner();
    return joiner != nullptr && joiner->has_found_ring();
  }
  // The peer that this joining node has failed to reach, if any.
  PeerRef join_obstacle() const {
    const Joiner* joiner = parts_.activation.joiner();
    return joiner != nullptr ? joiner->unreachable_peer() : PeerRef{};
  }

  // --- Routing ---
  void route(const Id& key, wire::RoutedBody body);
  // As route, but the first hop is this peer (a randomised or cached first hop).
  void route_via(PeerRef first_hop, const Id& key, wire::RoutedBody body);
  // The next hop from here for a key; empty if this node is the root.
  PeerRef next_hop(const Id& key) const;
  bool is_root(const Id& key) const { return !next_hop(key); }
  // Whether this node, if it is the root, may act as such now: it holds its
  // neighbours' leases, and nobody closer that it gave up may still act.
  // Application::leaf_set_changed tells when that may have become so.
  bool may_act(const Id& key);
  // The k nodes of leaf set and self that are closest to the key, closest first.
  wire::Peers closest(const Id& key, std::size_t k) const;

  // For a root that is about to leave: on to the next closest peer that does
  // not leave as well.
  void hand_over(PeerRef from, wire::Routed message);
  // Whether a routed message would be lost if this node ended now and its next hop did too.
  bool awaits_hop_acks() const noexcept { return parts_.acks.deadline() != never; }

  // --- Input from the host ---
  void receive(PeerRef from, wire::Message message);
  void tick();
  // The transport cannot reach the peer: probed at once, not evicted for it.
  void unreachable(PeerRef peer);
  // The transport has a link with this process of the peer. If an earlier one is missed, it is
  // asked which ring it is in.
  void met(PeerRef peer);

  // --- Services for the layer above ---
  // Any sign of life counts for failure detection.
  void heard_from(PeerRef peer);
  // Whether all peers have fallen silent: this node is cut off, was paused, or is the last one.
  bool is_isolated() const { return parts_.membership.is_isolated(state_.now()); }
  MonoTime last_heard_at() const { return parts_.membership.last_heard_at(); }
  // Notices if this process was stopped, as receive and tick do: for what the
  // layer above is asked to do by its host.
  void look_at_clock();
  // Starts a probe of a peer that owes an answer; ends in peer_failed or not.
  void suspect(PeerRef peer);
  bool suspected(PeerRef peer) const;
  // Probes a leaf that has been silent, so that a broken link to it is bypassed. Makes no upcall.
  void check_link(PeerRef peer);
  // Whether the peer is one of the latest that have left the ring with a goodbye.
  bool has_left(PeerRef peer) const { return state_.departed.has_left(peer); }
  // Whether the peer is in one of the three sets, or has failed and is still being tried again.
  bool remembers(PeerRef peer) const {
    return state_.holds(peer) || state_.departed.fell_silent(peer);
  }
  // Answers or timers have been late just now, so repeating a request would probably only add load.
  bool is_overloaded() const;
  // How long messages wait at the busiest peers during a lasting overload, and otherwise zero.
  Duration queueing_delay() const;
  // The peer has taken this long for an answer that it gives at once.
  void note_answer_time(PeerRef peer, Duration took) { state_.note_answer_time(peer, took); }
  // Whether overload explains the peer's silence. If it has failed after all, probes will evict it.
  bool is_only_slow(PeerRef peer) const;
  // Whether what is for the peer goes by way of another, as this node does not reach it.
  bool relayed(PeerRef peer) const { return state_.relays.contains(peer); }
  // Round trip measured or learned; nothing if not known.
  std::optional<Duration> round_trip(PeerRef peer) const;
  const RoundTrips& round_trips() const noexcept { return state_.round_trips; }
  // Has it measured, in a while: a few are at a time, and what finds no room is
  // forgotten. Application::measured tells when it is known.
  void measure(PeerRef peer);
  void send(PeerRef to, wire::Message message);
  // Bytes that wait to leave for the peer, or for the one that they go by way of.
  std::size_t backlog(PeerRef to) { return state_.env.backlog(state_.relays.first_hop(to)); }
  wire::LinkStatus link_status(PeerRef to) const {
    return state_.env.link_status(state_.relays.first_hop(to));
  }
  std::size_t group_backlog(PeerRef to, const Id& group) {
    return state_.env.group_backlog(state_.relays.first_hop(to), group);
  }
  wire::LinkProgress link_progress(PeerRef to) {
    return state_.env.link_progress(state_.relays.first_hop(to));
  }
  // Whether bytes have arrived from the peer within a probe's timeout, if only part of a message.
  bool link_is_alive(PeerRef peer) {
    return state_.env.link_progress(peer).received_at > state_.now() - config().probe_timeout;
  }

  // --- Services for people who look. The handler is called exactly once, from
  // receive, tick or depart; at once, with errc::limit, if too many are under
  // way. ---
  // The hops from here to the root of the key, this node not included.
  void trace(const Id& key, Duration deadline, PeersHandler handler);
  // Every peer of the ring in id order, this one first.
  void walk_ring(Duration deadline, PeersHandler handler);

  // --- State, for inspection, ideal filling and checkers ---
  PeerRef self() const noexcept { return state_.self; }
  const Config& config() const noexcept { return state_.config; }
  const LeafSet& leaf_set() const noexcept { return state_.leaves; }
  // The leaf set that this node would have without transient peers.
  const LeafSet& lasting_leaves() const noexcept {
    return state_.lasting ? *state_.lasting : state_.leaves;
  }
  const RoutingTable& routing_table() const noexcept { return state_.table; }
  const NeighborhoodSet& neighborhood_set() const noexcept { return state_.neighborhood; }
  const Proximity& proximity() const noexcept { return state_.proximity; }
  const Counters& counters() const noexcept { return state_.counters; }
  // Offers a live peer, with its distance, to all three sets.
  void learn(PeerRef peer, Duration round_trip);
  // Offers a live peer to the leaf set alone (worked examples, in which a
  // failure leaves holes in the tables).
  void learn_leaf(PeerRef peer);
  // Forgets a dead peer everywhere and tells the application.
  void forget(PeerRef peer);

 private:
  class Turn;  // one call from outside; what it left open is settled at its end

  void notice_stall();
  void settle();
  void arm();
  MonoTime deadline();

  NodeState state_;
  Parts parts_;
  unsigned depth_ = 0;        // of calls within calls
  bool waits_ended_ = false;  // held messages may be delivered now
  MonoTime wake_ = never;     // what Env was asked for last
  MonoTime last_turn_{};
};

}  // namespace canopy::pastry
