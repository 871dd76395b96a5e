// What the parts of this folder need from their node. They do no I/O and are not thread-safe.
// Scribe must not run completions after they are destroyed.
#pragma once

#include "base/codec/big_endian.hpp"
#include "overlay/scribe/overlay_peer.hpp"
#include "overlay/wire/interest_messages.hpp"

namespace canopy::pattern {

struct Host {
  const scribe::Config& config;
  pastry::Pastry& pastry;
  scribe::Scribe& scribe;
  wire::Env& env;

  PeerRef self() const noexcept { return pastry.self(); }
  Duration heartbeat() const noexcept { return config.heartbeat_interval; }
  void send(PeerRef to, const interest::Frame& frame, Buffer body = {}) const {
    wire::InterestData data{Buffer::copy_of(frame.SerializeAsString()), std::move(body)};
    if (frame.has_delivery()) {
      Id::Bytes lane{1, frame.delivery().shared()};
      wire::store_big_endian(reinterpret_cast<char*>(&lane[2]), frame.delivery().member());
      data.key = Id::from_bytes(lane);
    }
    data.urgent = frame.has_change() || frame.has_carry() || frame.has_carrying();
    pastry.send(to, std::move(data));
  }
};

// Every peer is a member of this group, which carries the changes to the table.
inline wire::GroupName table_group() { return scribe::internal_group("interest-table"); }

using SendFrame = std::function<void(PeerRef to, const interest::Frame& frame, Buffer body)>;

}  // namespace canopy::pattern
