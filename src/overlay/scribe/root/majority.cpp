#include "overlay/scribe/root/majority.hpp"

#include <algorithm>

namespace canopy::scribe {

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
  const bool was_minority = misses_most() || awaits_return_;
  if (awaits_return_) awaits_return_ = core_.events.ring_standing().is_outvoted();
  for (Neighbor& neighbor : neighbors_)
    if (core_.pastry.lasting_leaves().find(neighbor.id)) neighbor.is_missing = false;
  if (std::ranges::none_of(neighbors_, &Neighbor::is_missing)) judges_until_ = MonoTime::min();
  if (!was_minority || misses_most() || awaits_return_) return std::nullopt;
  return first_failure_at_;
}

bool Majority::is_outvoted(const std::vector<Id>& on_this_side) const {
  const Id lowest =
      neighbors_.empty() ? own_id() : std::ranges::min(neighbors_, {}, &Neighbor::id).id;
  return RingStanding{
      .present = on_this_side.size(),
      .silent = neighbors_.size() - on_this_side.size(),
      .lacks_lowest_id = lowest < own_id() && !std::ranges::contains(on_this_side, lowest)}
      .is_outvoted();
}

bool Majority::misses_most() const {
  if (!is_judging() || std::ranges::none_of(neighbors_, &Neighbor::is_missing)) return false;
  std::vector<Id> present;
  for (const Neighbor& neighbor : neighbors_)
    if (!neighbor.is_missing) present.push_back(neighbor.id);
  return is_outvoted(present);
}

bool Majority::is_lost() {
  if (!core_.config.maintenance) return false;
  // A node that hears nobody knows it seconds before it has evicted its neighbours.
  if (core_.pastry.is_isolated()) {
    const pastry::LeafSet& leaves = core_.pastry.lasting_leaves();
    const bool loses_alone =
        leaves.size() > 1 || (leaves.size() == 1 && leaves.larger(0).id < own_id());
    if (is_judging() ? is_outvoted({}) : loses_alone) return true;
  }
  awaits_return_ = (awaits_return_ || !is_judging()) && core_.events.ring_standing().is_outvoted();
  return awaits_return_ || misses_most();
}

bool Majority::is_confirmed() {
  if (is_lost()) return false;
  if (!is_judging()) return true;
  std::vector<Id> answered;
  wire::Peers silent;
  for (const Neighbor& neighbor : neighbors_) {
    if (neighbor.is_missing) continue;
    // A neighbour that closer peers have displaced from the leaf set has not failed.
    const PeerRef peer = core_.pastry.lasting_leaves().find(neighbor.id);
    const auto silence = peer ? core_.pastry.proximity().silence(peer, core_.now()) : std::nullopt;
    if (silence && *silence > core_.now() - latest_failure_at_) {
      silent.push_back(peer);
    } else {
      answered.push_back(neighbor.id);
    }
  }
  if (!is_outvoted(answered)) return true;
  for (const PeerRef peer : silent) core_.pastry.suspect(peer);
  return false;
}

}  // namespace canopy::scribe
