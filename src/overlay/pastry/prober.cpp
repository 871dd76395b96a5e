#include "overlay/pastry/prober.hpp"

#include <algorithm>

#include "base/find.hpp"
#include "base/rare.hpp"

namespace canopy::pastry {

namespace {

// A peer that is heard from but answers no probe is asked this often anew.
constexpr std::uint8_t rounds_max = 3;
// A candidate that is but to be measured, because somebody named it, is dead more
// often than not if it does not answer.
constexpr unsigned stranger_tries_max = 2;
// So long the last try is left to the direct way: most are answered at once.
constexpr int direct_part = 4;  // of its timeout

// A lasting peer is still needed if transient ones have taken its place in the leaf set.
bool has_place_for(const NodeState& state, PeerRef peer) {
  const bool counts_lasting = state.lasting && !is_transient(state.env.peers()[peer]);
  return state.leaves.would_take(state.id(peer)) ||
         (counts_lasting && state.lasting->would_take(state.id(peer)));
}

}  // namespace

const Prober::Pending* Prober::find(PeerRef peer) const noexcept {
  return find_by(pending_, peer, &Pending::peer);
}

Prober::Pending* Prober::find(PeerRef peer) noexcept {
  return const_cast<Pending*>(static_cast<const Prober*>(this)->find(peer));
}

// --- Sending, and waiting for it ---

unsigned Prober::rank(const Pending& pending) const {
  const bool leaf = state_.leaves.contains(pending.peer);
  if ((pending.goals & goal::leaves) != 0) return pending.candidate ? 1 : 0;
  if ((pending.goals & goal::life) != 0) return leaf ? 0 : 2;
  if ((pending.goals & goal::presence) != 0) return leaf ? 0 : 3;
  return 4;
}

Id Prober::distance(const Pending& pending) const {
  const Id& id = state_.id(pending.peer);
  return std::min(id - state_.self_id, state_.self_id - id);
}

bool Prober::comes_before(const Pending& a, const Pending& b) const {
  const unsigned rank_a = rank(a);
  const unsigned rank_b = rank(b);
  if (rank_a != rank_b) return rank_a < rank_b;
  return a.candidate && b.candidate && distance(a) < distance(b);
}

// The least important of those that wait gives way.
bool Prober::make_room_for(const Pending& added) {
  if (waiting_ < state_.config.probes_waiting_max) return true;
  ++state_.counters.probe_drops;
  const Pending* last = nullptr;
  for (const Pending& pending : pending_) {
    if (pending.waiting && pending.tries == 0 && (!last || !comes_before(pending, *last))) {
      last = &pending;
    }
  }
  if (!last || !comes_before(added, *last)) return false;
  cancel(last->peer);
  return true;
}

// `tries_spared` count as made.
void Prober::add(PeerRef peer, Goals goals, unsigned tries_spared) {
  Pending added;
  added.peer = peer;
  added.goals = goals;
  added.tries = static_cast<std::uint8_t>(tries_spared);
  added.candidate = (goals & goal::leaves) != 0 && !state_.holds(peer) &&
                    state_.leaves.would_take(state_.id(peer));
  if ((goals & goal::life) != 0) ++state_.counters.suspicions;
  if (!may_send() && !make_room_for(added)) return;
  want(pending_.emplace_back(added));
  send_waiting();
}

void Prober::want(Pending& pending) noexcept {
  if (pending.waiting) return;
  pending.waiting = true;
  pending.deadline = pending.others_at = never;
  ++waiting_;
  if (!may_send()) ++state_.counters.probes_delayed;
}

bool Prober::may_send() const noexcept { return next_send_ <= state_.now(); }

void Prober::send_waiting() {
  if (waiting_ > 0) {
    std::erase_if(pending_, [this](const Pending& pending) {
      const bool ousted = pending.waiting && pending.candidate && pending.tries == 0 &&
                          pending.goals == goal::leaves && !has_place_for(state_, pending.peer);
      waiting_ -= ousted ? 1 : 0;
      return ousted;
    });
  }
  while (waiting_ > 0 && may_send()) {
    Pending* first = nullptr;
    for (Pending& pending : pending_) {
      if (pending.waiting && (!first || comes_before(pending, *first))) first = &pending;
    }
    send(*first);
  }
  if (waiting_ > 0) deadline_ = std::min(deadline_, next_send_);
}

void Prober::send(Pending& pending) {
  const Config& config = state_.config;
  const Duration interval = Duration(1s) / config.probes_per_second;
  const auto at_once = std::max<std::int64_t>(config.probes_per_second / 2, config.leaf_set_size);
  next_send_ = std::max(next_send_, state_.now() - interval * (at_once - 1)) + interval;
  --waiting_;
  pending.waiting = pending.news = false;
  pending.previous_nonce = pending.nonce;
  pending.previous_sent = pending.sent;
  pending.nonce = state_.next_nonce();
  pending.sent = state_.now();
  if (pending.previous_nonce == 0) pending.first_sent = pending.sent;
  pending.deadline = state_.proximity.round_trip(pending.peer)
                         ? pending.sent + state_.round_trips.probe_timeout(pending.peer)
                         : state_.answer_due(pending.peer);
  ++pending.tries;
  const wire::LinkProgress link = state_.env.link_progress(pending.peer);
  pending.bytes_ahead = link.committed;
  pending.bytes_delivered = link.delivered;
  pending.others_at = by_others_too(pending)
                          ? pending.sent + (pending.deadline - pending.sent) / direct_part
                          : never;
  deadline_ = std::min({deadline_, pending.deadline, pending.others_at});
  send_through(pending.peer, pending);
  const PeerRef relay = state_.relays.first_hop(pending.peer);
  if (relay != pending.peer) send_through(relay, pending);
}

void Prober::send_through(PeerRef relay, const Pending& pending) {
  Relays& relays = state_.relays;
  if ((pending.goals & goal::leaves) != 0) {
    ++state_.counters.leaf_probes_sent;
    relays.send_through(relay, pending.peer, state_.leaf_probe(pending.nonce, false));
  } else {
    ++state_.counters.probes_sent;
    relays.send_through(relay, pending.peer, wire::Probe{pending.nonce});
  }
}

// The last try for a leaf, or for a peer that would become a neighbour or a joining node's leaf.
bool Prober::by_others_too(const Pending& pending) const {
  return pending.tries >= tries_max(pending) && pending.goals != goal::distance &&
         (state_.leaves.is_next(state_.id(pending.peer)) || state_.leaves.contains(pending.peer) ||
          (pending.candidate && !state_.active));
}

void Prober::send_by_others(Pending& pending) {
  const Duration their_time = pending.deadline - pending.others_at;
  pending.others_at = never;
  const PeerRef known = state_.relays.first_hop(pending.peer);
  for (const PeerRef other : state_.relays.candidates(pending.peer)) {
    if (other == known || suspected(other)) continue;
    send_through(other, pending);
    pending.deadline = std::max(pending.deadline, state_.now() + their_time);
  }
}

// --- What is asked for ---

void Prober::probe(PeerRef peer, Goals goals) {
  Pending* known = find(peer);
  if (known == nullptr) return add(peer, goals);
  const bool ask_leaves = (goals & ~known->goals & goal::leaves) != 0;
  known->goals |= goals;
  if (!ask_leaves) return;
  want(*known);
  send_waiting();
}

void Prober::try_once(PeerRef peer) {
  if (find(peer) == nullptr) add(peer, goal::leaves, state_.config.probe_retries);
}

void Prober::confirm(PeerRef peer) {
  if (find(peer) != nullptr) return probe(peer, goal::life);
  const unsigned tries = state_.config.probe_retries + 1;
  add(peer, goal::life, tries - std::min(tries, sure_tries));
}

void Prober::probe_with_news(PeerRef peer) {
  Pending* known = find(peer);
  if (known == nullptr || (known->goals & goal::leaves) == 0) return probe(peer, goal::leaves);
  if (!known->waiting && known->tries > 0) --known->tries;
  known->news = true;
  want(*known);
  send_waiting();
}

Prober::Answer Prober::answered(PeerRef peer, std::uint32_t nonce, bool with_leaves) {
  Pending* pending = find(peer);
  if (pending == nullptr) return {};
  Answer answer{pending->goals, std::nullopt};
  if (came_round(peer)) return answer;
  if (state_.relays.came_by_relay(peer)) {
    // Says nothing of how far the peer is.
  } else if (nonce != 0 && nonce == pending->nonce) {
    answer.round_trip = state_.now() - pending->sent;
  } else if (nonce != 0 && nonce == pending->previous_nonce) {
    answer.round_trip = state_.now() - pending->previous_sent;
  }
  Goals told = goal::life | goal::presence;
  if (with_leaves && !pending->news) told |= goal::leaves;
  if (answer.round_trip) told |= goal::distance;
  satisfied(*pending, told);
  return answer;
}

void Prober::heard(PeerRef peer) {
  if (pending_.empty()) return;
  Pending* pending = find(peer);
  if (pending == nullptr) return;
  if (came_round(peer)) {
    if (!pending->relay) pending->relay = state_.relays.handled_relay();
  } else {
    const Duration waited = pending->nonce == 0 ? 0s : state_.now() - pending->first_sent;
    satisfied(*pending, goal::life | goal::presence);
    if (!state_.round_trips.is_jump(peer, waited) || find(peer) || state_.relays.contains(peer))
      return;
    // The path counts as that long until a new probe shows whether the peer had only paused.
    state_.proximity.restart_average(peer, waited);
    add(peer, goal::distance);
  }
}

// By a relay, but nothing says yet that the direct way is broken.
bool Prober::came_round(PeerRef peer) const noexcept {
  return state_.relays.came_by_relay(peer) && !state_.relays.contains(peer);
}

void Prober::satisfied(Pending& pending, Goals goals) {
  pending.heard = true;
  pending.goals &= static_cast<Goals>(~goals);
  if (pending.goals == 0) cancel(pending.peer);
}

void Prober::cancel(PeerRef peer) {
  std::erase_if(pending_, [this, peer](const Pending& pending) {
    if (pending.peer != peer) return false;
    waiting_ -= pending.waiting ? 1 : 0;
    return true;
  });
  if (!pending_.empty()) return;
  deadline_ = never;
  pending_.shrink_to_fit();  // a join's burst is not kept for ever
}

void Prober::cancel_all() {
  pending_.clear();
  waiting_ = 0;
}

bool Prober::pending(PeerRef peer, Goals goals) const noexcept {
  const Pending* found = find(peer);
  return found != nullptr && (found->goals & goals) != 0;
}

bool Prober::suspected(PeerRef peer) const noexcept {
  if (pending_.empty()) return false;
  const Pending* found = find(peer);
  return found != nullptr && !found->heard &&
         ((found->goals & goal::life) != 0 || found->tries > 1);
}

// A joining node does not know the size of the ring yet.
bool Prober::is_only_slow(PeerRef peer) const {
  const Pending* found = find(peer);
  if (found == nullptr || !found->accepted) return false;
  return found->slow_waits > 0 ||
         (state_.active ? state_.is_overloaded() : state_.overload.is_overloaded(state_.now()));
}

std::size_t Prober::outstanding(Goals goals) const noexcept {
  return static_cast<std::size_t>(
      std::count_if(pending_.begin(), pending_.end(),
                    [goals](const Pending& pending) { return (pending.goals & goals) != 0; }));
}

std::vector<PeerRef> Prober::asked_for_leaves() const {
  std::vector<PeerRef> asked;
  for (const Pending& pending : pending_) {
    if ((pending.goals & goal::leaves) != 0) asked.push_back(pending.peer);
  }
  return asked;
}

bool Prober::stranger(const Pending& pending) const {
  return pending.goals == goal::distance && !state_.holds(pending.peer);
}

unsigned Prober::tries_max(const Pending& pending) const {
  const unsigned all = state_.config.probe_retries + 1;
  if (stranger(pending)) return stranger_tries_max;
  const bool entry = pending.goals == goal::presence && !state_.leaves.contains(pending.peer);
  return entry ? std::min(all, sure_tries) : all;
}

// A full link delays the probe or its answer without saying anything about the peer. A starved
// node cannot tell its own delays from the peer's, so it waits longer before its verdict. So does
// every node of an overloaded ring, unless the peer has crashed or is cut off.
bool Prober::extend_deadline(Pending& pending) {
  const MonoTime now = state_.now();
  // A new connection may have shown since that the peer is far away.
  const MonoTime due =
      pending.first_sent + pending.tries * state_.round_trips.for_answer(pending.peer);
  if (due > now) {
    pending.deadline = due;
    return true;
  }
  const wire::LinkProgress link = state_.env.link_progress(pending.peer);
  const bool arriving = link.received_at > now - state_.config.probe_timeout && !pending.heard;
  const bool queued = pending.bytes_delivered < std::min(link.delivered, pending.bytes_ahead) &&
                      link.delivered <= pending.bytes_ahead;
  pending.bytes_delivered = link.delivered;
  // During its handshake, a connection has a round trip but no progress.
  const wire::LinkStatus status = state_.env.link_status(pending.peer);
  pending.accepted |=
      link.committed == 0 ? status.round_trip > 0s : link.delivered > pending.bytes_ahead;
  pending.accepted &= !status.refused;
  if (!arriving && !queued) {
    if (pending.tries < tries_max(pending) || pending.heard) return false;
    if (pending.extensions < state_.health.strain(now)) {
      ++pending.extensions;
    } else if (pending.slow_waits < slow_waits_max && is_only_slow(pending.peer)) {
      ++pending.slow_waits;
    } else {
      return false;
    }
  }
  ++state_.counters.probes_extended;
  pending.deadline = now + state_.config.probe_timeout;
  return true;
}

std::vector<PeerRef> Prober::expire() {
  std::vector<PeerRef> failed;
  const MonoTime now = state_.now();
  if (deadline_ > now) return failed;
  std::vector<PeerRef> unanswered;  // alive all the same
  for (Pending& pending : pending_) {
    if (pending.others_at <= now) send_by_others(pending);
    if (pending.deadline > now || extend_deadline(pending)) continue;
    const bool stranger = this->stranger(pending);
    const unsigned tries_max = this->tries_max(pending);
    // One probe (try_once) is enough only for a peer that is still remembered as failed.
    const bool tried_once = pending.previous_nonce == 0 && pending.tries >= tries_max;
    if (tried_once && !pending.heard && !state_.departed.contains(pending.peer)) pending.tries = 1;
    if (pending.tries < tries_max) {
      want(pending);
    } else if (pending.relay) {
      rare<"relays: a neighbour answers only by way of others">();
      ++state_.counters.peers_relayed;
      state_.relays.add(pending.peer, pending.relay);
      unanswered.push_back(pending.peer);
    } else if (stranger) {
      unanswered.push_back(pending.peer);
    } else if (!pending.heard) {
      failed.push_back(pending.peer);
    } else if ((pending.goals & goal::leaves) != 0 && ++pending.rounds < rounds_max) {
      pending.tries = 0;
      pending.heard = false;
      want(pending);
    } else {
      unanswered.push_back(pending.peer);
    }
  }
  for (const PeerRef peer : failed) cancel(peer);
  for (const PeerRef peer : unanswered) cancel(peer);
  send_waiting();
  settle_deadline();
  return failed;
}

void Prober::shorten_waits() {
  for (Pending& pending : pending_) {
    if (pending.waiting || state_.proximity.round_trip(pending.peer)) continue;
    const MonoTime due = state_.answer_due(pending.peer);
    if (due >= pending.deadline) continue;
    pending.deadline = due;
    if (pending.others_at != never) pending.others_at = state_.now();
  }
  settle_deadline();
}

void Prober::start_over() {
  for (Pending& pending : pending_) {
    pending.tries = 0;
    want(pending);
  }
  send_waiting();
  settle_deadline();
}

void Prober::settle_deadline() noexcept {
  deadline_ = waiting_ > 0 ? next_send_ : never;
  for (const Pending& pending : pending_) {
    deadline_ = std::min({deadline_, pending.deadline, pending.others_at});
  }
}

void Prober::add_probed_and_relays(std::vector<PeerRef>& peers) const {
  for (const Pending& pending : pending_) {
    peers.push_back(pending.peer);
    if (pending.relay) peers.push_back(pending.relay);
  }
}

}  // namespace canopy::pastry
