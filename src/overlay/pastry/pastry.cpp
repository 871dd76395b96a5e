#include "overlay/pastry/pastry.hpp"

#include <algorithm>
#include <utility>

#include <canopy/error.hpp>

#include "base/rare.hpp"

namespace canopy::pastry {

// One call from outside into a Pastry node. The application may call back from
// within: only the end of the outermost call settles what is open (upcalls
// about the leaf set, measurements, the timer).
class Pastry::Turn {
 public:
  explicit Turn(Pastry& pastry) : pastry_(pastry) {
    if (pastry_.depth_++ == 0) pastry_.notice_stall();
  }
  Turn(const Turn&) = delete;
  Turn& operator=(const Turn&) = delete;
  ~Turn() {
    if (pastry_.depth_ == 1) pastry_.settle();
    --pastry_.depth_;
  }

 private:
  Pastry& pastry_;
};

Pastry::Pastry(const Config& config, PeerRef self, wire::Env& env, Application& application)
    : state_(config, self, env), parts_{state_, application} {}

Pastry::~Pastry() = default;

// --- Life ---

void Pastry::found() {
  const Turn turn(*this);
  if (state_.active || state_.has_left) return;
  parts_.activation.cancel();
  parts_.activation.become_active();
}

void Pastry::join(wire::Peers contacts) {
  const Turn turn(*this);
  if (state_.active || state_.has_left) return;
  parts_.activation.start(std::move(contacts));
}

void Pastry::add_contact(PeerRef peer) {
  const Turn turn(*this);
  if (parts_.activation.joiner()) parts_.activation.joiner()->add_contact(peer);
}

void Pastry::depart() {
  const Turn turn(*this);
  if (state_.has_left) return;
  state_.has_left = true;
  parts_.inspections.cancel_all();
  parts_.activation.cancel();
  // Whom a joiner has probed counts it in before it hears of the answer.
  std::vector<PeerRef> everybody = state_.distant_lasting_peers();
  parts_.prober.add_probed_and_relays(everybody);
  if (parts_.helper.current()) everybody.push_back(parts_.helper.current());
  parts_.prober.cancel_all();
  parts_.measurer.clear();
  parts_.table_repair.clear();
  parts_.meeting.clear();
  state_.active = false;

  wire::Departure goodbye;
  for (const Leaf& leaf : state_.leaves.all()) goodbye.leaves.push_back(leaf.peer);
  everybody.insert(everybody.end(), goodbye.leaves.begin(), goodbye.leaves.end());
  for (const auto& entry : state_.table.all()) everybody.push_back(entry.peer);
  for (const auto& entry : state_.neighborhood.all()) everybody.push_back(entry.peer);
  std::sort(everybody.begin(), everybody.end());
  everybody.erase(std::unique(everybody.begin(), everybody.end()), everybody.end());
  for (const PeerRef peer : everybody) state_.send(peer, goodbye);
  // Who waited for help has to ask another.
  for (const wire::Routed& waiting : parts_.helper.take_waiting())
    parts_.forwarder.pass_on({}, waiting);
  parts_.forwarder.release_held();
}

void Pastry::meet(PeerRef peer) {
  const Turn turn(*this);
  if (parts_.activation.member() && !state_.leaves.contains(peer)) parts_.meeting.start(peer);
}

bool Pastry::expects_leaves() const {
  const auto is_candidate = [this](PeerRef peer) {
    return state_.leaves.would_take(state_.id(peer)) && !state_.leaves.contains(peer);
  };
  return parts_.meeting.deadline() != never ||
         std::ranges::any_of(parts_.prober.asked_for_leaves(), is_candidate);
}

bool Pastry::active() const noexcept { return state_.active; }

// --- Routing ---

void Pastry::route(const Id& key, wire::RoutedBody body) { route_via({}, key, std::move(body)); }

void Pastry::route_via(PeerRef first_hop, const Id& key, wire::RoutedBody body) {
  const Turn turn(*this);
  ++state_.counters.originated;
  wire::Routed message;
  message.key = key;
  message.body = std::make_shared<const wire::RoutedBody>(std::move(body));
  if (!parts_.activation.member() && !state_.has_left) {
    parts_.forwarder.hold({}, std::move(message));
  } else {
    parts_.forwarder.pass_on({}, std::move(message), first_hop);
  }
}

PeerRef Pastry::next_hop(const Id& key) const { return parts_.router.next_hop(key, {}).peer; }

bool Pastry::may_act(const Id& key) { return parts_.forwarder.may_act(key); }

wire::Peers Pastry::closest(const Id& key, std::size_t k) const {
  return parts_.forwarder.closest(key, k);
}

void Pastry::hand_over(PeerRef from, wire::Routed message) {
  const Turn turn(*this);
  parts_.forwarder.hand_over(from, std::move(message));
}

// --- Services ---

void Pastry::receive(PeerRef from, wire::Message message) {
  const Turn turn(*this);
  dispatch(parts_, from, message);
}

void Pastry::heard_from(PeerRef peer) {
  const Turn turn(*this);
  parts_.membership.admit(peer);
}

void Pastry::look_at_clock() { const Turn turn(*this); }

void Pastry::suspect(PeerRef peer) {
  const Turn turn(*this);
  if (!state_.has_left && !state_.is_self(peer)) parts_.prober.probe(peer, goal::life);
}

void Pastry::check_link(PeerRef peer) {
  // Heartbeats check the links to the two neighbours.
  if (!state_.maintains() || peer == state_.leaves.left() || peer == state_.leaves.right()) return;
  const auto silence = state_.proximity.silence(peer, state_.now());
  if (silence <= state_.config.lease || !state_.leaves.contains(peer)) return;
  parts_.prober.probe(peer, goal::presence);
  arm();
}

void Pastry::measure(PeerRef peer) {
  const Turn turn(*this);
  if (!state_.has_left && state_.active) parts_.measurer.add(peer);
}

void Pastry::unreachable(PeerRef peer) {
  const Turn turn(*this);
  if (state_.has_left || state_.is_self(peer) || relayed(peer)) return;
  if (parts_.activation.joiner()) parts_.activation.joiner()->unreachable(peer);
  if (state_.holds(peer)) parts_.prober.probe(peer, goal::life);
}

void Pastry::met(PeerRef peer) {
  const Turn turn(*this);
  if (state_.has_left || state_.holds(peer)) return;
  if (state_.departed.renew(peer, state_.env.peers()))
    return parts_.prober.probe(peer, goal::leaves);
  if (!state_.departed.fell_silent(peer)) return;
  // The probes that the peer would answer on its return were lost with the old connection.
  if (state_.leaves.would_take(state_.id(peer)))
    parts_.prober.probe_with_news(peer);
  else
    parts_.prober.probe(peer, goal::presence);
}

bool Pastry::is_overloaded() const { return state_.is_overloaded(); }

Duration Pastry::queueing_delay() const { return state_.queueing_delay(); }

bool Pastry::is_only_slow(PeerRef peer) const {
  return suspected(peer) ? parts_.prober.is_only_slow(peer) : is_overloaded();
}

bool Pastry::suspected(PeerRef peer) const { return parts_.prober.suspected(peer); }

std::optional<Duration> Pastry::round_trip(PeerRef peer) const {
  return state_.proximity.round_trip(peer);
}

void Pastry::send(PeerRef to, wire::Message message) { state_.relays.send(to, std::move(message)); }

void Pastry::trace(const Id& key, Duration deadline, PeersHandler handler) {
  const Turn turn(*this);
  const std::uint32_t nonce = parts_.inspections.begin_trace(deadline, std::move(handler));
  if (nonce != 0) route_via({}, key, wire::RouteTrace{nonce, state_.self, {}});
}

void Pastry::walk_ring(Duration deadline, PeersHandler handler) {
  if (!parts_.inspections.has_room_for_walk()) return handler(make_error_code(errc::limit));
  const Turn turn(*this);
  parts_.inspections.begin_walk(deadline, std::move(handler));
}

void Pastry::learn(PeerRef peer, Duration round_trip) {
  const Turn turn(*this);
  if (state_.is_self(peer)) return;
  state_.departed.remove(peer);
  state_.measured(peer, round_trip);
  parts_.membership.admit_leaf(peer);
  state_.offer_measured(peer);
}

void Pastry::learn_leaf(PeerRef peer) {
  const Turn turn(*this);
  if (!state_.is_self(peer)) parts_.membership.admit_leaf(peer);
}

void Pastry::forget(PeerRef peer) {
  const Turn turn(*this);
  parts_.membership.drop(peer, Loss::forgotten);
}

// --- Time ---

void Pastry::tick() {
  const MonoTime now = state_.now();
  if (wake_ != never) state_.overload.note_delay(state_.self, now - wake_, now);
  if (wake_ != never && state_.health.woke(now - wake_, state_.config, now))
    state_.overload.note_overload(now);
  const Turn turn(*this);
  wake_ = never;
  // Messages that were in flight at the departure are still retried.
  if (state_.has_left) return parts_.forwarder.retry_overdue();
  for (const PeerRef peer : parts_.prober.expire()) {
    // Failed peers are probed again from time to time, in case the ring has split.
    if (state_.holds(peer) || !state_.departed.contains(peer)) ++state_.counters.evictions;
    parts_.membership.drop(peer, Loss::failed);
  }
  parts_.forwarder.retry_overdue();
  if (state_.relays.deadline() <= state_.now()) state_.relays.tick(state_.next_nonce());
  if (parts_.activation.joiner()) parts_.activation.joiner()->tick();
  if (parts_.helper.overdue()) {
    rare<"joining: a joiner keeps its helper for too long">();
    ++state_.counters.join_help_timeouts;
    parts_.forwarder.finish_help(parts_.helper.current());
  }
  parts_.table_repair.tick();
  parts_.meeting.tick();
  if (state_.maintains()) {
    waits_ended_ |= parts_.takeovers.expire(state_.now());
    parts_.leases.tick();
    parts_.maintenance.tick();
    // Heartbeats already measure the two neighbours.
    const PeerRef far = state_.round_trips.review(state_.leaves);
    if (far && far != state_.leaves.left() && far != state_.leaves.right())
      parts_.prober.probe(far, goal::distance);
  }
  parts_.inspections.tick();
}

MonoTime Pastry::deadline() {
  if (state_.has_left) return parts_.acks.deadline();
  MonoTime earliest =
      std::min({parts_.prober.deadline(), parts_.acks.deadline(), parts_.table_repair.deadline(),
                parts_.meeting.deadline(), parts_.helper.deadline(), state_.relays.deadline()});
  if (parts_.activation.joiner())
    earliest = std::min(earliest, parts_.activation.joiner()->deadline());
  if (parts_.activation.newcomer())
    earliest = std::min(earliest, parts_.activation.newcomer()->deadline());
  if (state_.maintains()) {
    earliest = std::min({earliest, parts_.leases.deadline(), parts_.takeovers.deadline(),
                         parts_.maintenance.deadline()});
  }
  return std::min(earliest, parts_.inspections.deadline());
}

// A process that was stopped, or starved, finds its deadlines long past and the
// answers unread: it asks again before it blames anybody, and tells those who
// may have given it up that it is back.
//
// A timer that only waits behind messages is no stall. The answers that came in time are among
// them, and asking again would lengthen the backlog.
void Pastry::notice_stall() {
  const Config& config = state_.config;
  const MonoTime now = state_.now();
  const MonoTime since = std::max(wake_, std::exchange(last_turn_, now));
  if (since == never || now <= since + config.probe_timeout) return;
  const Duration slept = now - since;
  wake_ = now;
  ++state_.counters.stalls;
  const bool acts = state_.maintains();
  const bool lapsed = acts && parts_.leases.start_over();  // before anything is sent again
  parts_.prober.start_over();
  parts_.acks.start_over();
  if (!acts) return;
  parts_.application.stalled();
  if (lapsed || slept > config.heartbeat_interval + config.probe_timeout)
    parts_.membership.probe_all_leaves();
}

void Pastry::settle() {
  // A queue delays answers as distance does, so all waits for the ring allow for it.
  state_.round_trips.note(state_.queueing_delay());
  parts_.inspections.remove_finished();
  if (!state_.has_left) {
    if (parts_.membership.take_failure_to_announce()) parts_.membership.probe_all_leaves();
    parts_.membership.lasting().announce_changes();
    parts_.activation.advance_join();
  }
  waits_ended_ |= parts_.leases.take_renewed();
  while (state_.leaf_set_changed || waits_ended_) {
    state_.leaf_set_changed = waits_ended_ = false;
    if (!state_.active) continue;
    parts_.application.leaf_set_changed();
    parts_.forwarder.release_held();
  }
  arm();
}

// What is long overdue is due now: it does not make this process look late.
void Pastry::arm() {
  const MonoTime next = std::max(deadline(), state_.now());
  if (next >= wake_) return;
  wake_ = next;
  state_.env.wake_at(next);
}

}  // namespace canopy::pastry
