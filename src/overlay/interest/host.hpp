// The services that the classes of this folder need from their peer. Those classes do no I/O and
// are not thread-safe. Scribe must not run their completions after they have been destroyed.
#pragma once

#include <set>

#include "base/boot_mark.hpp"
#include "base/codec/big_endian.hpp"
#include "overlay/pastry/self_tuning.hpp"
#include "overlay/scribe/common/housekeeping.hpp"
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
  // The boot mark identifies one process of a peer in 64 bits.
  std::uint64_t own_mark() const {
    const PeerDescriptor& peer = env.peers()[self()];
    return boot_mark(peer.id, peer.incarnation);
  }
  // In a small ring every peer is in the leaf set, so all pairs of peers have a link anyway.
  bool is_small_ring() const noexcept { return !pastry.leaf_set().full(); }
  double ring_size() const {
    return pastry::estimated_nodes(pastry.leaf_set(), env.peers().id(self()));
  }
  // The time between shared rounds under load. It grows with the ring up to 100 peers, where it is
  // a fortieth of a heartbeat.
  Duration round_interval() const {
    if (is_small_ring()) return Duration::zero();
    return heartbeat() * static_cast<Duration::rep>(std::min(ring_size(), 100.0)) / 4000;
  }
  // An urgent frame counts as control traffic, and overtakes bulk data on the link.
  void send(PeerRef to, const pb::Frame& frame, Buffer body = {}, bool urgent = false) const {
    wire::InterestData data{Buffer::copy_of(frame.SerializeAsString()), std::move(body)};
    if (frame.has_delivery()) {
      // Each channel gets its own key, so that channels take turns in the link's outbox.
      Id::Bytes lane{1, frame.delivery().shared()};
      wire::store_big_endian(reinterpret_cast<char*>(&lane[2]), frame.delivery().member());
      data.key = Id::from_bytes(lane);
    }
    data.urgent = urgent || frame.has_change() || frame.has_gossip() || frame.has_carry() ||
                  frame.has_carrying() || frame.has_outcome() || frame.has_question() ||
                  frame.has_answer();
    pastry.send(to, std::move(data));
  }
  // Sends the frame to all leaves and a few random peers. Every receiver does the same once. The
  // leaves then carry the frame around any failed peer, and the distant peers keep the number of
  // steps logarithmic.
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

using scribe::table_group;
using scribe::table_group_id;

// An owner gives a sign of life once in this many heartbeats.
inline constexpr int sign_interval = 10;

using SendFrame = std::function<void(PeerRef to, const pb::Frame& frame, Buffer body)>;

}  // namespace canopy::interest
