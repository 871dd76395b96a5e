#include "overlay/pastry/lasting_leaves.hpp"

#include <algorithm>
#include <iterator>

namespace canopy::pastry {

void LastingLeaves::admit(PeerRef peer) {
  const Id& id = state_.id(peer);
  if (is_transient(state_.env.peers()[peer])) {
    // Until the first transient peer enters it, the leaf set itself is the lasting one.
    if (!state_.lasting && state_.leaves.would_take(id))
      state_.lasting = std::make_unique<LeafSet>(state_.leaves);
    return;
  }
  if (!state_.lasting) return;
  if (!state_.lasting->insert(peer, id)) return;
  gained_ = true;
  state_.leaf_set_changed = true;
}

bool LastingLeaves::is_candidate(PeerRef peer) const {
  const PeerTable& peers = state_.env.peers();
  if (is_transient(peers[peer])) return false;
  const Id& id = state_.id(peer);
  if (const PeerRef known = state_.lasting->find(id))
    return peers[peer].incarnation > peers[known].incarnation;
  // A peer that was evicted by mistake calls only its own leaves. The others hear of its return
  // just once, so they must not ignore that during its quarantine.
  const bool is_distant = state_.active && !state_.leaves.would_take(id);
  return state_.lasting->would_take(id) &&
         (is_distant || !state_.departed.in_quarantine(peer, state_.now()));
}

void LastingLeaves::consider(const wire::Peers& candidates) {
  if (!state_.lasting) return;
  wire::Peers fresh;
  std::ranges::copy_if(candidates, std::back_inserter(fresh),
                       [this](PeerRef peer) { return is_candidate(peer); });
  if (fresh.empty()) return;
  // Only those candidates are probed that would be in the set if all of them were alive.
  LeafSet wanted = *state_.lasting;
  for (const PeerRef peer : fresh) wanted.insert(peer, state_.id(peer));
  for (const PeerRef peer : fresh)
    if (wanted.contains(peer)) prober_.probe(peer, goal::leaves);
}

void LastingLeaves::remove(PeerRef peer) {
  if (!state_.lasting) return;
  if (!state_.lasting->remove(peer)) return;
  lost_ = true;
  state_.leaf_set_changed = true;
}

void LastingLeaves::announce_changes() {
  const bool lost = std::exchange(lost_, false);
  const bool gained = std::exchange(gained_, false);
  if (!(lost || gained) || !state_.maintains() || !state_.knows_beyond_leaves()) return;
  for (const Leaf& leaf : state_.leaves.all())
    if (!state_.lasting->contains(leaf.peer)) prober_.probe_with_news(leaf.peer);
  if (!lost) return;
  // The answers of the lasting peers beyond the leaf set name a replacement.
  for (const PeerRef peer : state_.distant_lasting_peers()) prober_.probe_with_news(peer);
}

}  // namespace canopy::pastry
