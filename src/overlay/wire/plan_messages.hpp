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
  std::uint32_t version = 0;  // grows with each change
  std::uint64_t from = 0;     // the first chunk that the peer gets through the plan
  Peers sources = {};         // by stripe
  Peers sinks = {};
  std::vector<std::uint32_t> sink_stripes = {};  // for each sink, one bit per stripe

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
  present = 0,  // reported by the peer itself
  suspect = 1,  // it does not answer a peer that it should relay to
  gone = 2,     // its Scribe parent has lost it, or feeds it directly
};

struct PlanEntry {
  PeerRef peer = {};
  PlanStatus status = PlanStatus::present;
  std::uint32_t version = 0;  // of its place; 0 if it has none
  std::uint64_t from = 0;     // as in its place
  std::uint32_t invited = 0;  // children to which it has announced the stream
  bool relays = true;         // it is willing to
  std::uint64_t uplink = 0;   // bytes per second that it has been seen to send
  bool saturated = false;     // it cannot send faster than that
  std::uint64_t site = 0;     // see scribe/plan/sites.hpp; 0 from releases before 0.3.0
  bool drops = false;  // its link may be too slow for the stream, which nobody is to wait for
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
  std::uint64_t number = 0;  // from 1
  Buffer body = {};
  // Only in a multicast's first chunk:
  std::shared_ptr<const Multicast> head = {};  // without its body
  std::uint64_t floor = 0;                     // the root has discarded the chunks below this one
};

// To a source: send the stripe of chunk `from`, starting there. To a Scribe parent, with `from` 0:
// send the `missing` chunks.
struct ChunkRequest {
  Id group = {};
  std::uint64_t stream = 0;
  std::uint64_t from = 0;
  std::vector<std::uint64_t> missing = {};
};

enum class BarrierKind : std::uint8_t {
  passed = 0,      // the plan carries the multicasts from `first` to `last`
  detached = 1,    // the same, and later multicasts come from the sender itself
  lost = 2,        // the sender no longer has the requested chunks up to `last`
  overflowed = 3,  // the same, because the receiver was too slow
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
