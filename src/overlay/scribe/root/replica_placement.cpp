#include "overlay/scribe/root/replica_placement.hpp"

#include "overlay/scribe/common/planted_bug.hpp"

namespace canopy::scribe {

wire::Peers keepers_of(const Environment& core, const Id& group, std::span<const PeerRef> leaving) {
  const PeerTable& peers = core.env.peers();
  const pastry::Pastry& pastry = core.pastry;
  if (planted_bug == PlantedBug::transients_counted)
    return pastry.closest(group, core.config.root_replicas);
  wire::Peers keepers;
  keepers.reserve(pastry.leaf_set().capacity() + 1);
  // The second pass runs only if the first has found no lasting peer.
  for (const bool transient : {false, true}) {
    const auto add = [&](const auto& entries) {
      for (const auto& entry : entries) {
        if (is_transient(peers[entry.peer]) == transient && !has_peer(leaving, entry.peer) &&
            !has_peer(keepers, entry.peer))
          keepers.push_back(entry.peer);
      }
    };
    if (!core.departing && is_transient(peers[core.self]) == transient)
      keepers.push_back(core.self);
    add((transient ? pastry.leaf_set() : pastry.lasting_leaves()).all());
    // All leaves may depart together. Any peer that stays will pass the state on.
    if (keepers.empty() && core.departing) {
      add(pastry.routing_table().all());
      add(pastry.neighborhood_set().all());
    }
    if (!keepers.empty()) break;
  }
  const auto end =
      keepers.begin() + std::min<std::ptrdiff_t>(std::ssize(keepers), core.config.root_replicas);
  std::partial_sort(keepers.begin(), end, keepers.end(), [&](PeerRef a, PeerRef b) {
    return closer_to(group, peers.id(a), peers.id(b));
  });
  keepers.erase(end, keepers.end());
  return keepers;
}

wire::Peers holders_of(const Environment& core, const Id& group, std::span<const PeerRef> leaving) {
  wire::Peers holders = core.pastry.closest(group, core.config.root_replicas);
  const auto is_keeper = [&](PeerRef peer) {
    return !is_transient(core.env.peers()[peer]) && !has_peer(leaving, peer);
  };
  if (!core.departing && std::ranges::all_of(holders, is_keeper)) return holders;
  for (const PeerRef keeper : keepers_of(core, group, leaving))
    if (!has_peer(holders, keeper)) holders.push_back(keeper);
  return holders;
}

}  // namespace canopy::scribe
