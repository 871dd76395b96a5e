// What each message does to a node.
#include <algorithm>
#include <utility>

#include "base/rare.hpp"
#include "overlay/pastry/parts.hpp"
#include "overlay/pastry/state/planted_bug.hpp"

namespace canopy::pastry {

namespace {

// An inactive contact asks joiners to come back after this.
constexpr std::uint32_t not_active_retry_ms = 100;

class Receiver {
 public:
  explicit Receiver(Parts& parts) : parts_(parts), state_(parts.state) {}

  void take(PeerRef from, wire::Message& message);

 private:
  void on(PeerRef from, const wire::Heartbeat& heartbeat);
  void on(PeerRef from, const wire::Probe& probe);
  void on(PeerRef from, const wire::JoinDone&);
  void on(PeerRef, const wire::RouteTraceReply& reply);
  void on(PeerRef from, const wire::Relay& relay);
  void send_on(PeerRef from, const wire::Relay& relay);
  void on(PeerRef from, wire::Routed& message);
  void on_join_request(PeerRef from, wire::Routed message);
  void on(PeerRef from, const wire::LeafProbe& probe);
  void on(PeerRef from, const wire::ProbeReply& reply);
  void on(PeerRef from, const wire::DistanceReport& report);
  void on(PeerRef from, const wire::StateRequest& request);
  void on(PeerRef from, const wire::StateReply& reply);
  void on(PeerRef from, const wire::RowAnnounce& announce);
  void on(PeerRef from, const wire::JoinReply& reply);
  void on(PeerRef from, const wire::JoinDeferred& deferred);
  void on(PeerRef from, const wire::Departure& departure);
  void on(PeerRef from, const wire::HopAck& ack);
  void spread_goodbye(PeerRef leaver, const wire::Departure& departure);
  void pass_goodbye(PeerRef leaver, PeerRef to, const wire::Departure& departure);
  void revise_timeouts();
  // What is for the layer above may come from a leaf that this node lacks.
  template <typename Other>
  void on(PeerRef from, const Other&) {
    parts_.membership.welcome(from);
  }

  Parts& parts_;
  NodeState& state_;
};

void Receiver::take(PeerRef from, wire::Message& message) {
  if (!parts_.membership.admit(from)) return;
  const bool is_routed = holds_alternative<wire::Routed>(message);
  // After its goodbye, a node only sees its routed messages to their next hops.
  if (state_.has_left && !is_routed && !holds_alternative<wire::HopAck>(message) &&
      !holds_alternative<wire::Departure>(message))
    return;
  // A goodbye that another peer has passed on can overtake the sender's last messages.
  if (state_.departed.has_left(from) && !is_routed) return;
  visit([&](auto& typed) { on(from, typed); }, message);
}

void Receiver::on(PeerRef from, const wire::Heartbeat& heartbeat) {
  parts_.membership.welcome(from);
  parts_.leases.on_heartbeat(from, heartbeat);
  // A leaf that takes this node for its neighbour, and is wrong, does not know
  // who is between.
  const LeafSet& leaves = state_.leaves;
  const bool neighbor = leaves.left() == from || leaves.right() == from;
  if (state_.active && !neighbor && leaves.contains(from)) parts_.prober.probe(from, goal::leaves);
}

void Receiver::on(PeerRef from, const wire::Probe& probe) {
  state_.relays.answer(from, wire::ProbeReply{probe.nonce, state_.tuning.own_seconds()});
}

void Receiver::on(PeerRef from, const wire::JoinDone&) { parts_.forwarder.finish_help(from); }

void Receiver::on(PeerRef, const wire::RouteTraceReply& reply) {
  parts_.inspections.on_trace_reply(reply);
}

void Receiver::on(PeerRef from, const wire::Relay& relay) {
  if (relay.to != state_.self) return send_on(from, relay);
  if (!relay.message || relay.from == from) {
    ++state_.counters.relay_drops;
    return;
  }
  state_.relays.handle(relay.from, from);
  wire::Message message = *relay.message;
  take(relay.from, message);
  if (!wire::for_pastry(message)) parts_.application.receive(relay.from, std::move(message));
  state_.relays.handle({}, {});
  // The sender does not reach this node directly, so the way back is probably broken too.
  if (state_.maintains() && state_.leaves.contains(relay.from) &&
      !state_.relays.contains(relay.from))
    parts_.prober.probe(relay.from, goal::presence);
}

// Only what a peer says itself, and only to leaves that this node reaches itself.
void Receiver::send_on(PeerRef from, const wire::Relay& relay) {
  const PeerRef to = relay.to;
  const bool reaches =
      state_.leaves.contains(to) && !parts_.prober.suspected(to) && !state_.relays.contains(to);
  // A joining node is nobody's leaf yet.
  const bool admits =
      relay.message && holds_alternative<wire::JoinReply>(*relay.message) && state_.holds(from);
  if (relay.from != from || !(reaches || admits)) {
    ++state_.counters.relay_drops;
    return;
  }
  ++state_.counters.relayed;
  state_.env.send(to, relay);
}

void Receiver::on(PeerRef from, wire::Routed& message) {
  if (!message.body) {
    ++state_.counters.malformed;
    return;
  }
  if (!parts_.forwarder.accept_hop(from, message)) return;
  if (state_.has_left && !state_.holds(from)) state_.send(from, wire::Departure{});
  if (holds_alternative<wire::JoinRequest>(*message.body)) {
    on_join_request(from, std::move(message));
    return;
  }
  if (const auto* trace = get_if<wire::RouteTrace>(message.body.get())) {
    if (trace->hops.size() >= state_.config.hop_limit) {
      ++state_.counters.malformed;
      return;
    }
    wire::RouteTrace longer = *trace;
    longer.hops.push_back(state_.self);
    message.body = std::make_shared<const wire::RoutedBody>(std::move(longer));
  }
  if (!parts_.activation.member() && !state_.has_left) {
    parts_.forwarder.hold(from, std::move(message));
  } else {
    parts_.forwarder.pass_on(from, std::move(message));
  }
}

void Receiver::on_join_request(PeerRef from, wire::Routed message) {
  wire::JoinRequest request = get<wire::JoinRequest>(*message.body);
  const PeerRef joiner = request.joiner;
  if (!joiner || message.key != state_.id(joiner)) {
    ++state_.counters.malformed;
    return;
  }
  if (message.key == state_.self_id) {
    if (joiner != state_.self) state_.send(joiner, wire::JoinDeferred{request.nonce, 0});
    return;
  }
  const PeerRef known = state_.find(message.key);
  if (known && known != joiner) {
    if (parts_.membership.newer(known, joiner)) {
      ++state_.counters.stale_senders;
      return;
    }
    ++state_.counters.replaced;
    parts_.membership.drop(known, Loss::replaced);
  }
  if (!parts_.activation.member()) {
    state_.send(joiner, wire::JoinDeferred{request.nonce, not_active_retry_ms});
    return;
  }
  parts_.helper.add_rows(request);
  message.body = std::make_shared<const wire::RoutedBody>(std::move(request));
  parts_.forwarder.pass_on(from, std::move(message));
}

void Receiver::on(PeerRef from, const wire::LeafProbe& probe) {
  state_.tuning.told(from, probe.tuning_s);
  std::optional<Duration> round_trip;
  bool answer = false;
  if (probe.reply) {
    const Prober::Answer answered = parts_.prober.answered(from, probe.nonce, true);
    round_trip = answered.round_trip;
    answer = answered.goals != 0;
  }
  if (!parts_.activation.member()) {
    // Not in the ring: says so by an empty leaf set. Whoever asks is, and knows the way in.
    if (!probe.reply) {
      if (parts_.activation.joiner() && probe.active) parts_.activation.joiner()->add_contact(from);
      state_.relays.answer(from, wire::LeafProbe{probe.nonce, true, false, {}, {}});
    }
    return;
  }
  if (round_trip) {
    // A first answer includes the time to connect, so a slow one is checked at once.
    const bool is_first = !state_.proximity.round_trip(from);
    state_.measured(from, *round_trip);
    if (is_first && state_.round_trips.for_answer(from) > 0s)
      parts_.prober.probe(from, goal::distance);
  }
  // Only members ask, and only who is none answers with an empty leaf set.
  if (!probe.reply || probe.active || !probe.leaves.empty()) {
    // A new neighbour that is active already has served keys without this node. That also reveals
    // a partition whose evictions this node has forgotten.
    if (state_.active && probe.active && !state_.leaves.contains(from) &&
        state_.leaves.is_next(state_.id(from)))
      parts_.application.peer_returned(from);
    if (state_.config.maintenance && !state_.leaves.contains(from) &&
        (!probe.active || state_.leaves.would_take(state_.id(from)))) {
      for (const PeerRef gone : state_.departed.in_quarantine(state_.now()))
        if (state_.departed.has_left(gone)) pass_goodbye(gone, from, {});
    }
    parts_.membership.admit_leaf(from);
    if (round_trip && !state_.active) revise_timeouts();
    if (round_trip) parts_.leases.answered(from, state_.now() - *round_trip);
    if (probe.reply) parts_.leases.told_leaves(from, probe.nonce);
    if (!probe.reply && !probe.active) parts_.leases.met_newcomer(from);
    const std::uint32_t distance = state_.proximity.distance(from);
    if (distance != unknown_distance) {
      state_.offer_measured(from);
    } else if (state_.table.insert(from, state_.id(from), distance)) {
      state_.proximity.track(from, state_.now());
    }
  }
  if (probe.active && parts_.helper.current() == from) parts_.forwarder.finish_help(from);
  for (const PeerRef failed : probe.failed) {
    if (state_.holds(failed)) {
      if (planted_bug == PlantedBug::evicted_by_hearsay) {
        parts_.membership.drop(failed, Loss::failed);
        continue;
      }
      parts_.prober.confirm(failed);
    }
    // A newcomer may be active before it has found out by itself.
    // Only an answer is limited to the peers that may still hold a lease.
    if (!state_.active && probe.reply)
      parts_.membership.await_lease(failed, parts_.membership.probing_time());
  }
  parts_.membership.note_vouched_for(from, probe.leaves);
  parts_.membership.consider_leaves(probe.leaves);
  parts_.membership.lasting().consider(probe.lasting);
  if (!probe.reply) {
    wire::LeafProbe reply = state_.leaf_probe(probe.nonce, true);
    // A peer that said goodbye, or failed long ago, holds no lease for a newcomer to wait for.
    const MonoTime lease_ago = state_.now() - state_.config.lease;
    if (!probe.active)
      std::erase_if(reply.failed,
                    [&](PeerRef peer) { return !state_.departed.failed_after(peer, lease_ago); });
    state_.relays.answer(from, std::move(reply));
  } else if (answer && state_.maintains()) {
    parts_.membership.compare_with(from, probe.leaves);
  }
}

// Distance is mutual: whom this node has a place for may have one for this node.
void Receiver::on(PeerRef from, const wire::ProbeReply& reply) {
  state_.tuning.told(from, reply.tuning_s);
  if (parts_.activation.joiner() && parts_.activation.joiner()->on_probe_reply(from, reply)) return;
  if (state_.relays.answered(from, reply.nonce)) {
    rare<"relays: a neighbour can be reached again">();
  }
  const Prober::Answer answer = parts_.prober.answered(from, reply.nonce, false);
  if (!answer.round_trip) return;
  if (answer.goals == goal::distance && state_.round_trips.is_jump(from, *answer.round_trip))
    state_.proximity.restart_average(from, *answer.round_trip);
  const Duration allowance = state_.round_trips.for_answer(from);
  const bool was_measured = state_.proximity.round_trip(from).has_value();
  parts_.membership.on_measured(from, *answer.round_trip);
  if (was_measured && state_.round_trips.for_answer(from) < allowance / 2) revise_timeouts();
  if ((answer.goals & goal::distance) != 0 && state_.holds(from)) {
    state_.send(from, wire::DistanceReport{distance_of(*answer.round_trip)});
  }
}

void Receiver::revise_timeouts() {
  const Duration before = state_.round_trips.for_answer();
  state_.round_trips.update(state_.leaves);
  if (state_.round_trips.for_answer() < before) parts_.prober.shorten_waits();
}

void Receiver::on(PeerRef from, const wire::DistanceReport& report) {
  if (report.round_trip_us == 0) {
    ++state_.counters.malformed;
    return;
  }
  if (parts_.activation.member())
    parts_.membership.on_measured(from, Duration(report.round_trip_us));
}

void Receiver::on(PeerRef from, const wire::StateRequest& request) {
  if (!state_.active) {
    state_.send(from, wire::JoinDeferred{request.nonce, not_active_retry_ms});
    return;
  }
  wire::StateReply reply{request.nonce, request.part, request.row, request.column, {}};
  switch (request.part) {
    case wire::StatePart::leaf_set:
      for (const Leaf& leaf : state_.leaves.all()) reply.peers.push_back(leaf.peer);
      break;
    case wire::StatePart::neighborhood: reply.peers = state_.neighbors_for(from); break;
    case wire::StatePart::row: {
      const unsigned rows = std::max(state_.table.rows(), 1U);
      reply.row = static_cast<std::uint8_t>(std::min<unsigned>(request.row, rows - 1));
      for (const auto& entry : state_.table.row(reply.row)) reply.peers.push_back(entry.peer);
      break;
    }
    case wire::StatePart::entry:
      if (const PeerRef peer = state_.table.at(request.row, request.column)) {
        reply.peers.push_back(peer);
      }
      break;
  }
  state_.send(from, std::move(reply));
}

void Receiver::on(PeerRef from, const wire::StateReply& reply) {
  if (parts_.activation.joiner() && parts_.activation.joiner()->on_state_reply(from, reply)) return;
  if (parts_.activation.newcomer() && parts_.activation.newcomer()->on_state_reply(reply)) return;
  if (parts_.table_repair.on_state_reply(from, reply) || parts_.maintenance.on_state_reply(reply))
    return;
  if (parts_.meeting.on_state_reply(from, reply)) return;
  parts_.inspections.for_each_walk([&](RingWalk& walk) { walk.on_state_reply(from, reply); });
}

// A row holds the peers that are closest to its owner. An owner closer than this
// node's own entry is likely to name a closer one (more than half of them take
// the entry, in rings grown by the simulator), any other is not (one in a hundred).
void Receiver::on(PeerRef from, const wire::RowAnnounce& announce) {
  if (!state_.active) return;
  const std::uint32_t distance = state_.proximity.distance(from);
  for (const PeerRef peer : announce.row.peers) {
    if (state_.is_self(peer)) continue;
    const auto slot = state_.table.slot_of(state_.id(peer));
    if (distance <= state_.table.distance_at(slot) ||
        state_.table.prefers_zone_of(peer, state_.id(peer))) {
      parts_.measurer.add(peer);
    }
  }
}

void Receiver::on(PeerRef from, const wire::JoinReply& reply) {
  if (!parts_.activation.joiner() || !parts_.activation.joiner()->on_join_reply(from, reply)) {
    // Helped twice, by the roots of two requests: one of them is enough.
    const bool helper = parts_.activation.joiner() && parts_.activation.joiner()->helper() == from;
    if (!helper) state_.send(from, wire::JoinDone{reply.nonce});
    return;
  }
  wire::Peers leaves = reply.leaves;
  leaves.push_back(from);
  if (planted_bug == PlantedBug::activation_skipped) {
    for (const PeerRef leaf : leaves) parts_.membership.admit_leaf(leaf);
    return;
  }
  parts_.membership.consider_leaves(leaves);
}

void Receiver::on(PeerRef from, const wire::JoinDeferred& deferred) {
  if (parts_.activation.joiner() && parts_.activation.joiner()->on_deferred(from, deferred)) return;
  parts_.inspections.for_each_walk([&](RingWalk& walk) { walk.refused(from, deferred.nonce); });
}

void Receiver::on(PeerRef from, const wire::Departure& departure) {
  if (state_.holds(from) || !state_.relays.came_by_relay(from)) ++state_.counters.departures;
  if (state_.config.maintenance && state_.leaves.contains(from)) spread_goodbye(from, departure);
  parts_.membership.drop(from, Loss::goodbye);
  if (parts_.activation.member()) parts_.membership.consider_leaves(departure.leaves);
}

// This node may have named the leaver to newcomers that it has never met. They would probe it as a
// failed peer, and hold their keys' messages meanwhile.
void Receiver::spread_goodbye(PeerRef leaver, const wire::Departure& departure) {
  LeafSet told(state_.id(leaver), state_.config.leaf_set_size);
  for (const PeerRef peer : departure.leaves) told.insert(peer, state_.id(peer));
  const auto tell = [&](PeerRef peer) {
    if (peer && peer != leaver && told.would_take(state_.id(peer)))
      pass_goodbye(leaver, peer, departure);
  };
  for (const Leaf& leaf : state_.leaves.all()) tell(leaf.peer);
  if (!state_.leaves.contains(parts_.helper.current())) tell(parts_.helper.current());
}

void Receiver::pass_goodbye(PeerRef leaver, PeerRef to, const wire::Departure& departure) {
  state_.env.send(to,
                  wire::Relay{leaver, to, std::make_shared<const wire::Message>(departure), {}});
}

void Receiver::on(PeerRef from, const wire::HopAck& ack) {
  if (parts_.activation.joiner() && parts_.activation.joiner()->on_hop_ack(from, ack.hop_id))
    return;
  if (const auto round_trip = parts_.acks.acked(from, ack.hop_id)) {
    const bool direct = !state_.relays.came_by_relay(from);
    if (direct && state_.holds(from)) parts_.membership.on_measured(from, *round_trip);
  }
}

}  // namespace

void dispatch(Parts& parts, PeerRef from, wire::Message& message) {
  Receiver(parts).take(from, message);
}

}  // namespace canopy::pastry
