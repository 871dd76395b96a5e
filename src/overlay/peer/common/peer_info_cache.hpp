// Caches the public descriptions of the peers that recent results have named, so that results can
// share them. All calls must pass the same table. Not thread-safe, but any thread may read a
// description.
#pragma once

#include <memory>
#include <vector>

#include "overlay/peer/common/values.hpp"

namespace canopy::node {

class PeerInfoCache {
 public:
  // The reference lasts until the next call.
  const std::shared_ptr<const PeerInfo>& get(const PeerTable& peers, PeerRef peer) {
    if (entries_.empty()) entries_.resize(entries_max);
    Entry& entry = entries_[peer.index() % entries_max];
    // The lookup also tells the table that the peer is still needed.
    const PeerDescriptor& descriptor = peers[peer];
    // A handle is never reused, and its descriptor changes only when the table forgets it.
    if (entry.peer != peer || !peers.contains(peer)) {
      entry.peer = peer;
      entry.info = std::make_shared<PeerInfo>(to_peer_info(descriptor));
    }
    return entry.info;
  }

 private:
  struct Entry {
    PeerRef peer;
    std::shared_ptr<const PeerInfo> info;
  };
  static constexpr std::size_t entries_max = 64;

  std::vector<Entry> entries_;
};

}  // namespace canopy::node
