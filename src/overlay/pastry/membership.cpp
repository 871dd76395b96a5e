#include "overlay/pastry/membership.hpp"

#include <algorithm>
#include <iterator>

namespace canopy::pastry {

namespace {

constexpr int lease_margin = 20;  // clocks may differ by one part in as many

// Whether the id is in the leaf set for the other side than the one that it is on: the
// nearest of its own side fill that. So it is in small rings, or where the other side
// is not known.
bool crosses(const LeafSet& leaves, const Id& self, const Id& id) {
  const bool larger = on_larger_half(self, id);
  const Id distance = larger ? id - self : self - id;
  const auto nearer = std::ranges::count_if(leaves.all(), [&](const Leaf& leaf) {
    return on_larger_half(self, leaf.id) == larger &&
           (larger ? leaf.id - self : self - leaf.id) < distance;
  });
  return static_cast<std::size_t>(nearer) >= leaves.capacity() / 2;
}

}  // namespace

// Notes a sign of life. False for peers that are not to be listened to: an
// older self of a peer that has restarted since, and whoever has this node's id.
bool Membership::admit(PeerRef from) {
  const MonoTime now = state_.now();
  const bool was_isolated = is_isolated(now);
  const MonoTime heard_before = std::exchange(last_heard_at_, now);
  if (was_isolated) application_.isolation_ended(heard_before);
  if (state_.relays.came_by_relay(from)) state_.relays.refresh(from);
  prober_.heard(from);
  if (state_.proximity.heard(from, now)) return true;
  const Id& id = state_.id(from);
  if (id == state_.self_id) {
    if (from != state_.self && newer(from, state_.self)) application_.superseded(from);
    return false;
  }
  const PeerRef known = state_.env.peers().shares_id(from) ? state_.find(id) : PeerRef();
  if (known && known != from) {
    if (newer(known, from)) {
      ++state_.counters.stale_senders;
      // It learns from its successor's handle that it has one.
      state_.send(from, wire::LeafProbe{0, true, state_.active, {known}, {}});
      return false;
    }
    ++state_.counters.replaced;
    drop(known, Loss::replaced);
  }
  if (state_.departed.fell_silent(from)) came_back(from);
  if (!state_.departed.has_left(from)) state_.departed.remove(from);
  return true;
}

void Membership::admit_leaf(PeerRef peer) {
  const Id& id = state_.id(peer);
  const bool there = static_cast<bool>(state_.leaves.find(id));
  if (!there && state_.leaves.full()) state_.met_beyond_leaves = true;
  takeovers_.remove(id);
  lasting_.admit(peer);
  if (!state_.leaves.insert(peer, id)) return;
  state_.proximity.track(peer, state_.now());
  state_.leaf_set_changed = true;
}

// Of all peers named, probes those that would be in the leaf set if all who are
// named or asked already were alive. While it is open who of the other side lives,
// nobody is asked in their stead: each would name others farther on, around the ring.
void Membership::consider_leaves(const wire::Peers& candidates) {
  lasting_.consider(candidates);
  std::vector<PeerRef> fresh;
  for (const PeerRef peer : candidates) {
    const Id& id = state_.id(peer);
    if (state_.departed.in_quarantine(peer, state_.now())) continue;
    const PeerRef known = id == state_.self_id ? state_.self : state_.leaves.find(id);
    if (!known) {
      if (state_.leaves.would_take(id)) fresh.push_back(peer);
    } else if (known != peer && newer(peer, known)) {
      if (known == state_.self) {
        application_.superseded(peer);
      } else {
        prober_.probe(peer, goal::leaves);
      }
    }
  }
  if (fresh.empty()) return;
  LeafSet wanted = state_.leaves;
  const std::vector<PeerRef> asked = prober_.asked_for_leaves();
  for (const PeerRef peer : asked) wanted.insert(peer, state_.id(peer));
  for (const PeerRef peer : fresh) wanted.insert(peer, state_.id(peer));
  const bool in_no_hurry = state_.active && state_.knows_beyond_leaves();
  const auto may_come_later = [&](const Id& id) {
    const bool larger = on_larger_half(state_.self_id, id);
    return in_no_hurry && crosses(wanted, state_.self_id, id) &&
           std::ranges::any_of(asked, [&](PeerRef other) {
             return on_larger_half(state_.self_id, state_.id(other)) != larger;
           });
  };
  for (const PeerRef peer : fresh) {
    if (wanted.contains(peer) && !may_come_later(state_.id(peer))) {
      prober_.probe(peer, goal::leaves);
    }
  }
}

// A member speaks that is not in the leaf set but belongs there: this node gave
// it up wrongly, or has not heard of it yet.
void Membership::welcome(PeerRef from) {
  if (activation_.member() && state_.leaves.would_take(state_.id(from)))
    prober_.probe(from, goal::leaves);
}

void Membership::on_measured(PeerRef peer, Duration round_trip) {
  state_.measured(peer, round_trip);
  if (!activation_.member()) return;
  state_.offer_measured(peer);
  welcome(peer);
  application_.measured(peer, round_trip);
}

bool Membership::newer(PeerRef peer, PeerRef than) const {
  const PeerTable& peers = state_.env.peers();
  return peers[peer].incarnation > peers[than].incarnation;
}

void Membership::drop(PeerRef peer, Loss loss) {
  if (state_.is_self(peer)) return;
  const Id id = state_.id(peer);
  const bool was_full = state_.leaves.full();
  const bool was_watched = state_.leaves.right() == peer;
  const auto silence = state_.proximity.silence(peer, state_.now());
  const bool had_leases = silence && leases_.neighbor_since(peer, state_.now() - *silence);
  const bool known_gone = state_.departed.contains(peer);
  const bool was_leaf = state_.leaves.remove(peer);
  lasting_.remove(peer);
  if (loss != Loss::failed) {
    takeovers_.remove(id);
  } else if (!known_gone && (was_leaf || !state_.active)) {
    // Who was but a candidate holds no lease of this node's, and of those that were between
    // them only leases that are waited for with those. Who was no neighbour yet when it fell
    // silent has its leases from others, which may have granted the last until then: that is,
    // before this node's probes, which it left unanswered, so many at least.
    await_lease(peer, had_leases ? *silence : probing_time());
  }
  state_.met_beyond_leaves = false;
  const bool was_entry = state_.table.remove(peer, id);
  state_.neighborhood.remove(peer);
  state_.proximity.remove(peer);
  prober_.cancel(peer);
  state_.relays.remove(peer);
  state_.departed.add(peer, loss != Loss::failed && loss != Loss::forgotten, state_.now(),
                      state_.round_trips.for_operation());
  if (loss == Loss::goodbye) state_.departed.mark_left(peer);
  if (was_leaf) state_.leaf_set_changed = true;
  if (loss == Loss::failed && (was_leaf || was_entry)) state_.tuning.failed(state_.now());
  ask_vouched_for(peer);

  if (state_.maintains() && loss != Loss::replaced) {
    if (was_leaf) maintenance_.leaf_lost();
    if (was_leaf) repair_leaf_set(id, was_full, was_watched && loss == Loss::failed);
    if (was_entry) table_repair_.start(state_.table.slot_of(id));
  }
  if (activation_.joiner()) activation_.joiner()->unreachable(peer);
  forwarder_.finish_help(peer);
  forwarder_.reroute(peer);
  if (state_.has_left) return;  // the application has ended its work
  const bool forgot_all = loss == Loss::failed || loss == Loss::replaced;
  if (was_leaf && forgot_all) application_.leaf_failed(peer);
  application_.peer_failed(peer);
}

Duration Membership::probing_time() const {
  return state_.config.probe_timeout *
         std::min(state_.config.probe_retries + 1, Prober::sure_tries);
}

// One that could still be a neighbour of nobody here is none of this node's business.
void Membership::await_lease(PeerRef lost, Duration silence) {
  const Id& id = state_.id(lost);
  const Config& config = state_.config;
  if (!config.maintenance || !state_.leaves.would_take(id)) return;
  const MonoTime until = state_.now() - silence + config.lease + config.lease / lease_margin;
  takeovers_.add(id, until, state_.active);
}

// While a neighbour lives that takes for alive whom this node has given up, the two have it
// between them. When it is gone, such a one may be the next.
void Membership::note_vouched_for(PeerRef neighbor, const wire::Peers& its_leaves) {
  const bool right = neighbor == state_.leaves.right();
  const bool left = neighbor == state_.leaves.left();
  if (!right && !left) return;
  wire::Peers beyond;
  std::ranges::copy_if(its_leaves, std::back_inserter(beyond), [&](PeerRef leaf) {
    return on_larger_half(state_.id(neighbor), state_.id(leaf)) ? right : left;
  });
  state_.departed.named(neighbor, beyond);
}

// After the comparison of leaf sets: a leaf that the other ought to know but
// does not, and that has been silent, may be dead.
void Membership::compare_with(PeerRef peer, const wire::Peers& its_leaves) {
  LeafSet theirs(state_.id(peer), state_.config.leaf_set_size);
  for (const PeerRef leaf : its_leaves) theirs.insert(leaf, state_.id(leaf));
  for (const Leaf& leaf : state_.leaves.all()) {
    if (leaf.peer == peer || !theirs.would_take(leaf.id)) continue;
    const auto silence = state_.proximity.silence(leaf.peer, state_.now());
    if (!silence || *silence > state_.config.heartbeat_interval) {
      prober_.probe(leaf.peer, goal::life);
    }
  }
}

void Membership::probe_all_leaves() {
  for (const Leaf& leaf : state_.leaves.all()) prober_.probe_with_news(leaf.peer);
}

// It may have been in another ring meanwhile, where somebody else is next to it now.
void Membership::came_back(PeerRef from) {
  application_.peer_returned(from);
  if (state_.active && !state_.leaves.would_take(state_.id(from))) meeting_.start(from);
}

void Membership::ask_vouched_for(PeerRef lost_neighbor) {
  for (const PeerRef peer : state_.departed.take_vouched_for(lost_neighbor)) {
    await_lease(peer, Duration::zero());
    prober_.probe(peer, goal::leaves);
  }
}

// Asks the live extreme of the side that lost a leaf for its leaf set. Who
// watched the lost peer tells all others of its death, by probes that name it.
void Membership::repair_leaf_set(const Id& lost, bool was_full, bool was_watched) {
  // Transient peers often fail together, and the tables may name nobody else.
  if (state_.leaves.size() <= state_.leaves.capacity() / 2)
    consider_leaves(state_.distant_lasting_peers());
  if (state_.leaves.empty()) return;
  if (was_watched) {
    announce_failure_ = true;
  } else if (was_full || state_.knows_beyond_leaves()) {
    const bool larger_side = on_larger_half(state_.self_id, lost);
    const std::size_t extreme = state_.leaves.short_side_size() - 1;
    const Leaf& leaf = larger_side ? state_.leaves.larger(extreme) : state_.leaves.smaller(extreme);
    prober_.probe(leaf.peer, goal::leaves);
  }
  consider_known();
}

// When most of a side is lost, what the others of the leaf set know lies on the other
// side, and would lead around the whole ring. Whoever of table and neighbourhood is
// nearer than what is surely left of a side belongs into the leaf set.
void Membership::consider_known() {
  const std::size_t extreme = state_.leaves.short_side_size() - 1;
  const Id larger = state_.leaves.larger(extreme).id - state_.self_id;
  const Id smaller = state_.self_id - state_.leaves.smaller(extreme).id;
  wire::Peers near;
  const auto consider = [&](PeerRef peer) {
    const Id& id = state_.id(peer);
    if (id - state_.self_id < larger || state_.self_id - id < smaller) near.push_back(peer);
  };
  for (const auto& entry : state_.table.all()) consider(entry.peer);
  for (const auto& entry : state_.neighborhood.all()) consider(entry.peer);
  for (const PeerRef peer : state_.distant_lasting_peers()) consider(peer);
  consider_leaves(near);
}

}  // namespace canopy::pastry
