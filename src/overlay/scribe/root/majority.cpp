#include "overlay/scribe/root/majority.hpp"

#include <algorithm>

namespace canopy::scribe {

void Majority::activated() {
  starts_until_ = core_.now() + core_.config.outage_max();
  has_started_in_minority();  // This ends the period at once if the node is in no minority.
}

bool Majority::has_started_in_minority() {
  if (core_.now() >= starts_until_) return false;
  const RingStanding standing = core_.events.ring_standing();
  if (standing.missing > standing.present + 1) return true;
  starts_until_ = MonoTime::min();
  return false;
}

bool Majority::has_ended(PeerRef peer) const {
  return core_.pastry.has_left(peer) || core_.pastry.link_status(peer).refused;
}

// The first failure that may be a cut fixes the set of neighbours to count. peer_failed() follows,
// and marks the peer as missing.
void Majority::leaf_failed(PeerRef peer) {
  const PeerDescriptor& failed = core_.env.peers()[peer];
  if (!core_.config.maintenance || is_judging() || is_transient(failed) || has_ended(peer)) return;
  neighbors_ = {{failed.id}};
  for (const pastry::Leaf& leaf : core_.pastry.lasting_leaves().all())
    neighbors_.push_back({leaf.id});
  first_failure_at_ = core_.now();
  judges_until_ = core_.now() + core_.config.outage_max();
}

void Majority::peer_failed(PeerRef peer) {
  if (!is_judging()) return;
  const auto found = std::ranges::find(neighbors_, core_.env.peers().id(peer), &Neighbor::id);
  if (found == neighbors_.end()) return;
  if (has_ended(peer)) {
    neighbors_.erase(found);
  } else if (!found->is_missing) {
    found->is_missing = true;
    latest_failure_at_ = core_.now();
    judges_until_ = core_.now() + core_.config.outage_max();
  }
}

std::optional<MonoTime> Majority::review() {
  has_started_in_minority();  // This ends the period if enough neighbours have returned.
  if (!is_judging()) return std::nullopt;
  const bool was_minority = misses_most();
  for (Neighbor& neighbor : neighbors_)
    if (core_.pastry.lasting_leaves().find(neighbor.id)) neighbor.is_missing = false;
  if (std::ranges::none_of(neighbors_, &Neighbor::is_missing)) judges_until_ = MonoTime::min();
  return was_minority && !misses_most() ? std::optional(first_failure_at_) : std::nullopt;
}

bool Majority::misses_most() const {
  const auto present = std::ranges::count(neighbors_, false, &Neighbor::is_missing);
  return is_judging() && is_outnumbered(static_cast<std::size_t>(present));
}

bool Majority::is_lost() {
  if (!core_.config.maintenance) return false;
  // A node that hears nobody knows it seconds before it has evicted its neighbours.
  const std::size_t others =
      is_judging() ? neighbors_.size() : core_.pastry.lasting_leaves().size();
  const bool is_alone_against_several = others > 1 && core_.pastry.is_isolated();
  if (is_alone_against_several || misses_most()) return true;
  return has_started_in_minority();
}

bool Majority::is_confirmed() {
  if (is_lost()) return false;
  if (!is_judging()) return true;
  std::size_t answered = 0;
  wire::Peers silent;
  for (const Neighbor& neighbor : neighbors_) {
    if (neighbor.is_missing) continue;
    // A neighbour that closer peers have displaced from the leaf set has not failed.
    const PeerRef peer = core_.pastry.lasting_leaves().find(neighbor.id);
    const auto silence = peer ? core_.pastry.proximity().silence(peer, core_.now()) : std::nullopt;
    if (silence && *silence > core_.now() - latest_failure_at_) {
      silent.push_back(peer);
    } else {
      ++answered;
    }
  }
  if (!is_outnumbered(answered)) return true;
  for (const PeerRef peer : silent) core_.pastry.suspect(peer);
  return false;
}

}  // namespace canopy::scribe
