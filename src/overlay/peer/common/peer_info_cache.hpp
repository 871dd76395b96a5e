// The public descriptions of the peers that recent results have named. Not thread-safe, but any
// thread may read a description.
#pragma once

#include <memory>
#include <vector>

#include "overlay/peer/common/values.hpp"

namespace canopy::node {

class PeerInfoCache {
 public:
  const std::shared_ptr<const PeerInfo>& get(const PeerTable& peers, PeerRef peer) {
    if (entries_.empty()) entries_.resize(entries_max);
    Entry& entry = entries_[peer.index() % entries_max];
    if (!entry.info || entry.source != peers[peer]) {
      entry.source = peers[peer];
      entry.info = std::make_shared<PeerInfo>(to_peer_info(entry.source));
    }
    return entry.info;
  }

 private:
  struct Entry {
    PeerDescriptor source;
    std::shared_ptr<const PeerInfo> info;
  };
  static constexpr std::size_t entries_max = 64;

  std::vector<Entry> entries_;
};

}  // namespace canopy::node
