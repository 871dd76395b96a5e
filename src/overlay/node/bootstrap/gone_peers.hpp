// The ring neighbours that have left or failed, and have not returned. No I/O.
//
// A failed peer may be running on the other side of a split, so it is remembered until it returns
// or the operator declares it dead. The others are remembered for a day, and transient
// peers only for five minutes.
#pragma once

#include <cstdint>
#include <vector>

#include "base/peer.hpp"
#include "base/time.hpp"

namespace canopy::node {

inline bool is_transient(const PeerDescriptor& peer) { return (peer.roles & role::transient) != 0; }

struct GonePeer {
  enum class Reason : std::uint8_t { left, failed, forgotten };

  PeerDescriptor peer;
  Reason reason = Reason::left;
  MonoTime since = {};
};

class GonePeers {
 public:
  // Beyond this, the oldest entry is dropped, preferably one that would expire anyway.
  static constexpr std::size_t size_max = 64;
  static constexpr Duration memory = std::chrono::hours(24);
  static constexpr Duration transient_memory = std::chrono::minutes(5);

  void add(const PeerDescriptor& peer, GonePeer::Reason reason, MonoTime now);
  // The peer is in the ring. It also replaces a failed peer that had its addresses.
  void returned(const PeerDescriptor& peer);
  // The operator declared the peer dead at this time, which does not cover a later failure. Returns
  // whether the peer is now forgotten.
  bool forget(const Id& id, MonoTime declared);

  // Oldest first.
  std::vector<GonePeer> list(MonoTime now) const;

 private:
  std::vector<GonePeer> peers_;
};

}  // namespace canopy::node
