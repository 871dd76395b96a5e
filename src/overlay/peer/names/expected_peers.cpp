#include "overlay/peer/names/expected_peers.hpp"

#include <algorithm>
#include <utility>

namespace canopy::peer {

bool ExpectedPeers::follow_leaves(Goodbyes goodbyes) {
  const pastry::LeafSet& now = pastry_.lasting_leaves();
  if (std::ranges::equal(now.all(), leaves_, {}, &pastry::Leaf::peer)) return false;
  for (const PeerRef peer : std::exchange(leaves_, {})) {
    if (now.find(peers_.id(peer))) continue;
    // A peer that closer ones have displaced is expected by those.
    const bool is_released =
        pastry_.has_left(peer) ? goodbyes == Goodbyes::count : !now.would_take(peers_.id(peer));
    if (is_released) std::erase(names_, peers_[peer].name);
  }
  for (const pastry::Leaf& leaf : now.all()) {
    leaves_.push_back(leaf.peer);
    add(peers_[leaf.peer].name);
  }
  return true;
}

void ExpectedPeers::add(const std::string& name) {
  if (name == peers_[pastry_.self()].name || std::ranges::count(names_, name) != 0) return;
  if (names_.size() == size_max) names_.erase(names_.begin());
  names_.push_back(name);
}

bool ExpectedPeers::forget(const std::string& name) {
  return !is_leaf(name) && std::erase(names_, name) != 0;
}

std::vector<std::string> ExpectedPeers::absent() const {
  std::vector<std::string> names = names_;
  std::erase_if(names, [this](const std::string& name) { return is_leaf(name); });
  return names;
}

bool ExpectedPeers::is_leaf(const std::string& name) const {
  return std::ranges::any_of(leaves_, [&](PeerRef peer) { return peers_[peer].name == name; });
}

}  // namespace canopy::peer
