// What the parts of this folder need from their node. They do no I/O and are not thread-safe.
// Scribe must not run completions after they are destroyed.
#pragma once

#include <set>

#include "base/codec/big_endian.hpp"
#include "overlay/scribe/overlay_peer.hpp"
#include "overlay/wire/interest_messages.hpp"

namespace canopy::interest {

struct Host {
  const scribe::Config& config;
  pastry::Pastry& pastry;
  scribe::Scribe& scribe;
  wire::Env& env;

  PeerRef self() const noexcept { return pastry.self(); }
  Duration heartbeat() const noexcept { return config.heartbeat_interval; }
  void send(PeerRef to, const pb::Frame& frame, Buffer body = {}) const {
    wire::InterestData data{Buffer::copy_of(frame.SerializeAsString()), std::move(body)};
    if (frame.has_delivery()) {
      Id::Bytes lane{1, frame.delivery().shared()};
      wire::store_big_endian(reinterpret_cast<char*>(&lane[2]), frame.delivery().member());
      data.key = Id::from_bytes(lane);
    }
    data.urgent =
        frame.has_change() || frame.has_gossip() || frame.has_carry() || frame.has_carrying();
    pastry.send(to, std::move(data));
  }
  // If every receiver does the same once, the leaves take the frame around any failed peer, and the
  // distant ones keep the number of steps logarithmic.
  void gossip(const pb::Frame& frame) const {
    constexpr int distant_peers = 4;
    std::set<PeerRef> peers;
    for (const pastry::Leaf& leaf : pastry.leaf_set().all()) peers.insert(leaf.peer);
    for (int drawn = 0; drawn < distant_peers; ++drawn) {
      const Id::Bytes key{static_cast<std::uint8_t>(env.random().below(256))};
      peers.insert(pastry.next_hop(Id::from_bytes(key)));
    }
    for (const PeerRef peer : peers)
      if (peer && peer != self()) send(peer, frame);
  }
};

// Every peer is a member of this group, which carries the changes to the table.
inline wire::GroupName table_group() { return scribe::internal_group("interest-table"); }

using SendFrame = std::function<void(PeerRef to, const pb::Frame& frame, Buffer body)>;

}  // namespace canopy::interest
