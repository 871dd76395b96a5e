// The messages of relay plans (scribe/plan/README.md), as plain structs.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "overlay/wire/scribe_messages.hpp"

namespace canopy::wire {

inline constexpr std::uint32_t stripes_max = 16;
inline constexpr std::uint32_t chunks_per_multicast_max = 4096;

// A peer's position in a plan.
struct PlanPlace {
  PeerRef peer = {};
  std::uint32_t version = 0;  // It grows with each change of the place.
  std::uint64_t from = 0;     // The first chunk that the peer gets through the plan.
  Peers sources = {};         // The peer's source for each stripe.
  Peers sinks = {};
  // For each sink, this has one bit for each stripe that it gets.
  std::vector<std::uint32_t> sink_stripes = {};

  friend bool operator==(const PlanPlace&, const PlanPlace&) = default;
};

// Travels down the Scribe tree. It announces the stream, or carries places for the subtree.
struct PlanUpdate {
  Id group = {};
  std::uint64_t stream = 0;
  std::uint32_t stripes = 0;
  bool wants_reports = false;
  std::vector<PlanPlace> places = {};
};

enum class PlanStatus : std::uint8_t {
  present = 0,  // The peer reports this itself.
  suspect = 1,  // It does not answer a peer that it should relay to.
  gone = 2,     // Its Scribe parent has lost it, or sends it whole multicasts.
};

// What the root learns about one peer. The fields after `status` count only if that is `present`.
struct PlanEntry {
  PeerRef peer = {};
  PlanStatus status = PlanStatus::present;
  std::uint32_t version = 0;  // The version of its place, or 0 if it has none.
  std::uint64_t from = 0;     // PlanPlace::from of that place.
  std::uint32_t invited = 0;  // The number of children to which it has announced the stream.
  bool relays = true;         // It is willing to relay.
  std::uint64_t uplink = 0;   // The bytes per second that it has been seen to send.
  bool saturated = false;     // It cannot send faster than that.
  std::uint64_t site = 0;     // See scribe/plan/sites.hpp.
  bool drops = false;         // All of its subscribers drop, so nobody is to wait for its link.
};

// Travels up the Scribe tree.
struct PlanReport {
  Id group = {};
  std::uint64_t stream = 0;
  std::vector<PlanEntry> entries = {};
};

// A part of a multicast's body. Its stripe is its number modulo the number of stripes.
struct Chunk {
  Id group = {};
  std::uint64_t stream = 0;
  std::uint64_t number = 0;  // A stream's chunks count from 1.
  Buffer body = {};
  // Only a multicast's first chunk has these two.
  std::shared_ptr<const Multicast> head = {};  // The multicast without its body.
  std::uint64_t floor = 0;                     // The root has discarded the chunks below this one.
};

// Asks a source for the stripe of chunk `from`, starting there. If `from` is 0, it asks a Scribe
// parent for the `missing` chunks instead.
struct ChunkRequest {
  Id group = {};
  std::uint64_t stream = 0;
  std::uint64_t from = 0;
  std::vector<std::uint64_t> missing = {};
};

enum class BarrierKind : std::uint8_t {
  passed = 0,      // The plan carries the chunks from `first` to `last`.
  detached = 1,    // As `passed`, and later multicasts come from the sender itself.
  lost = 2,        // The sender no longer has the requested chunks up to `last`.
  overflowed = 3,  // As `lost`, because the receiver was too slow.
};

// Stands for multicasts on an edge of the Scribe tree. What follows it on the edge waits for them.
struct ChunkBarrier {
  Id group = {};
  std::uint64_t stream = 0;
  BarrierKind kind = BarrierKind::passed;
  std::uint64_t first = 0;
  std::uint64_t last = 0;
  // If not 0, the sender waits this long for the acknowledgement of the multicast that starts at
  // chunk `tracked`.
  std::uint32_t ack_within_ms = 0;
  std::uint64_t tracked = 0;
};

}  // namespace canopy::wire
