#include "overlay/pastry/forwarder.hpp"

#include <algorithm>
#include <utility>

#include <boost/container/small_vector.hpp>

#include "base/rare.hpp"
#include "overlay/pastry/state/planted_bug.hpp"
#include "overlay/wire/codec.hpp"

namespace canopy::pastry {

namespace {

bool contains(const wire::Peers& peers, PeerRef peer) {
  return std::find(peers.begin(), peers.end(), peer) != peers.end();
}

constexpr std::int64_t waited_max_ms = 1'000'000'000;  // This is longer than any timeout.

bool is_join(const wire::Routed& message) {
  return holds_alternative<wire::JoinRequest>(*message.body);
}

std::uint32_t waited_since(MonoTime since, MonoTime now) {
  const auto waited = std::chrono::duration_cast<std::chrono::milliseconds>(now - since).count();
  return static_cast<std::uint32_t>(std::clamp<std::int64_t>(waited, 0, waited_max_ms));
}

}  // namespace

void Forwarder::pass_on(PeerRef from, wire::Routed message, PeerRef first_hop) {
  Router::Hop hop{first_hop, Router::Rule::table};
  if (!first_hop || first_hop == state_.self) hop = next_hop(message);
  if (!hop.peer) {
    arrive(from, std::move(message));
    return;
  }
  if (hop.rule == Router::Rule::rare) {
    rare<"routing: neither leaf nor table entry fits the key">();
    ++state_.counters.rare_case;
  }
  if (!may_go_on(from, message, hop.peer)) return;
  if (!hop.peer || hop.peer == state_.self) {  // The application has changed the hop.
    arrive(from, std::move(message));
    return;
  }
  if (from) ++state_.counters.forwarded;
  send_hop(hop.peer, from, std::move(message));
}

// The message lists the leaving peers that it has passed. Without that list, neighbours that leave
// at the same time would pass it back and forth.
void Forwarder::hand_over(PeerRef from, wire::Routed message) {
  wire::Peers& leaving = message.leaving;
  if (!contains(leaving, state_.self)) leaving.push_back(state_.self);
  const wire::Peers nearest = closest(message.key, leaving.size() + 1);
  const auto next = std::find_if(nearest.begin(), nearest.end(),
                                 [&](PeerRef peer) { return !contains(leaving, peer); });
  if (next == nearest.end() || leaving.size() > wire::limit::leaving) {
    rare<"routing: all who are near a key leave at once">();
    ++state_.counters.undelivered_drops;
    return;
  }
  PeerRef onward = *next;
  if (may_go_on(from, message, onward)) send_hop(onward, from, std::move(message));
}

void Forwarder::hold(PeerRef from, wire::Routed message) {
  const std::size_t bytes = wire::size_estimate(*message.body);
  if (!held_room_.has_room_for(bytes)) {
    ++state_.counters.held_drops;
    return;
  }
  held_room_.take(bytes);
  ++state_.counters.held;
  held_.push_back({from, state_.now(), std::move(message)});
}

void Forwarder::release_held() {
  if (held_.empty()) return;
  std::vector<Held> released = std::exchange(held_, {});
  // Joins of groups go first, so that their members get the publishes that were held with them.
  std::stable_partition(released.begin(), released.end(), [](const Held& held) {
    return holds_alternative<wire::GroupJoin>(*held.message.body);
  });
  for (Held& held : released) {
    held_room_.give_back(wire::size_estimate(*held.message.body));
    held.message.waited_ms += waited_since(held.since, state_.now());
    pass_on(held.from, std::move(held.message));
  }
}

bool Forwarder::accept_hop(PeerRef from, const wire::Routed& message) {
  if (message.hop_id == 0) return true;  // The sender wants no acknowledgement.
  if (must_wait(message) && !held_room_.has_room_for(wire::size_estimate(*message.body))) {
    ++state_.counters.held_drops;  // Without an acknowledgement, the sender tries another route.
    return false;
  }
  state_.send(from, wire::HopAck{message.hop_id});
  if (seen_hops_.first(from, message.hop_id)) return true;
  ++state_.counters.duplicate_hops;
  return false;
}

void Forwarder::retry_overdue() {
  for (HopAcks::Pending& overdue : acks_.take_overdue()) {
    if (acks_.keep_waiting(overdue)) continue;
    if (!state_.has_left) prober_.probe(overdue.to, goal::life);
    send_again(std::move(overdue));
  }
}

void Forwarder::reroute(PeerRef lost) {
  for (HopAcks::Pending& pending : acks_.take(lost)) send_again(std::move(pending));
}

void Forwarder::finish_help(PeerRef joiner) {
  if (!helper_.finish(joiner)) return;
  for (wire::Routed& waiting : helper_.take_waiting()) pass_on({}, std::move(waiting));
}

bool Forwarder::may_act(const Id& key) {
  if (!state_.active) return false;
  if (planted_bug == PlantedBug::lease_not_waited_for) return true;
  return leases_.held() && (takeovers_.empty() || !must_wait_for_others(key));
}

wire::Peers Forwarder::closest(const Id& key, std::size_t k) const {
  // This is the order of closer_to(), with each distance computed only once.
  struct Candidate {
    std::pair<Id, Id> distance_and_id;
    PeerRef peer;
  };
  boost::container::small_vector<Candidate, 32> all;
  all.push_back({{ring_distance(state_.self_id, key), state_.self_id}, state_.self});
  for (const Leaf& leaf : state_.leaves.all())
    all.push_back({{ring_distance(leaf.id, key), leaf.id}, leaf.peer});
  const std::size_t count = std::min(k, all.size());
  std::ranges::partial_sort(all, all.begin() + static_cast<std::ptrdiff_t>(count), {},
                            &Candidate::distance_and_id);
  wire::Peers peers;
  peers.reserve(count);
  for (std::size_t i = 0; i < count; ++i) peers.push_back(all[i].peer);
  return peers;
}

Router::Hop Forwarder::next_hop(const wire::Routed& message) const {
  return router_.next_hop(message.key, {is_join(message), message.leaving});
}

// Makes the `forward` upcall, which may change the message and its next hop, or stop it. Pastry's
// own messages are not shown to the application.
bool Forwarder::may_go_on(PeerRef from, wire::Routed& message, PeerRef& next_hop) {
  const bool own = is_join(message) || holds_alternative<wire::RouteTrace>(*message.body);
  return own || application_.forward(from, message, next_hop) == ForwardAction::proceed;
}

// The route ends at this node, which delivers the message unless it must wait or is leaving.
void Forwarder::arrive(PeerRef from, wire::Routed message) {
  if (state_.has_left || contains(message.leaving, state_.self)) {
    hand_over(from, std::move(message));
    return;
  }
  if (!state_.active) {
    hold(from, std::move(message));
    return;
  }
  if (is_join(message)) {
    helper_.help_join(from, message);
    return;
  }
  if (!may_act(message.key)) {
    rare<"leases: a message waits at its root">();
    ++state_.counters.lease_waits;
    hold(from, std::move(message));
    return;
  }
  ++state_.counters.delivered;
  if (const auto* trace = get_if<wire::RouteTrace>(message.body.get())) {
    inspections_.on_trace(*trace);
  } else {
    application_.deliver(from, message);
  }
}

void Forwarder::send_hop(PeerRef to, PeerRef from, wire::Routed message) {
  if (message.hops >= state_.config.hop_limit) {
    ++state_.counters.hop_limit_drops;
    return;
  }
  ++message.hops;
  message.hop_id = 0;
  if (state_.config.maintenance) acks_.add(to, from, message);
  state_.send(to, std::move(message));
}

void Forwarder::send_again(HopAcks::Pending pending) {
  // The silent peer may still answer, and only its probes decide whether it has failed. The retries
  // must outlast those probes. A node that has left does not probe, and gives up sooner.
  const Duration patience =
      state_.has_left ? state_.config.hop_ack_timeout_max / 2 + state_.round_trips.for_answer()
                      : state_.config.hop_patience + state_.round_trips.for_operation();
  if (state_.now() - pending.begun >= patience) {
    rare<"routing: a hop is given up">();
    ++state_.counters.undelivered_drops;
    return;
  }
  pending.message.waited_ms += waited_since(pending.sent, state_.now());
  PeerRef next = next_hop(pending.message).peer;
  // A message that was handed over goes to the same peer again. Another hand_over() would give it
  // a new hop id, which a slow acknowledgement would never match.
  if (!next && contains(pending.message.leaving, state_.self) && state_.leaves.contains(pending.to))
    next = pending.to;
  if (!next) {
    arrive(pending.from, std::move(pending.message));
  } else if (next == pending.to) {
    ++state_.counters.retransmissions;
    wire::Routed message = pending.message;
    acks_.add_again(std::move(pending));
    state_.send(next, std::move(message));
  } else {
    ++state_.counters.reroutes;
    acks_.add_elsewhere(next, pending);
    state_.send(next, std::move(pending.message));
  }
}

// Whether an evicted peer may still act for the key, because its lease has not expired.
bool Forwarder::must_wait_for_others(const Id& key) const {
  Id next = state_.self_id;
  for (const Leaf& leaf : state_.leaves.all()) {
    if (next == state_.self_id || closer_to(key, leaf.id, next)) next = leaf.id;
  }
  return takeovers_.wait_for(key, state_.self_id, next, state_.now());
}

// Whether this node would hold the message instead of forwarding or delivering it.
bool Forwarder::must_wait(const wire::Routed& message) {
  if (!state_.active) return true;
  if (is_join(message) || (takeovers_.empty() && leases_.held())) return false;
  return !next_hop(message).peer && !may_act(message.key);
}

}  // namespace canopy::pastry
