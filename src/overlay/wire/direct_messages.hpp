// The messages of direct paths (scribe/direct/README.md), on which a publisher sends straight to
// the members of a group. They are plain structs.
#pragma once

#include <cstdint>

#include "overlay/wire/group_types.hpp"

namespace canopy::wire {

// The values of DirectCall::step. A peer ignores others.
namespace direct_step {
// To the root. These can be routed.
inline constexpr std::uint32_t ask = 1;
inline constexpr std::uint32_t claim = 2;     // The path is in use, and its root may have changed.
inline constexpr std::uint32_t withdraw = 3;  // It has the stream's last message.
inline constexpr std::uint32_t deposit = 4;   // It has a message that may be the group's last one.
// From the root to the publisher:
inline constexpr std::uint32_t accept = 5;
inline constexpr std::uint32_t recall = 6;  // It also refuses an `ask` or a `claim`.
inline constexpr std::uint32_t withdrawn = 7;
inline constexpr std::uint32_t invite = 8;  // The root is crowded. This names no path.
// From a peer of the tree to the publisher:
inline constexpr std::uint32_t report = 9;
inline constexpr std::uint32_t leave = 10;
inline constexpr std::uint32_t want_last = 11;
// From the publisher to a member:
inline constexpr std::uint32_t last = 12;
inline constexpr std::uint32_t unknown = 13;  // The path has ended.
// Along the tree:
inline constexpr std::uint32_t announce = 14;  // It goes down, and has `list`.
inline constexpr std::uint32_t complain = 15;  // A member does not hear the publisher.
}  // namespace direct_step

// A step in the life of one path.
struct DirectCall {
  Id group = {};
  PeerRef origin = {};  // This is the path's publisher, whoever sends the call.
  std::uint32_t serial = 0;
  std::uint32_t step = 0;
  std::uint32_t hops = 0;  // A complaint counts them.

  bool is_member = false;           // In a report, this describes the sender.
  bool drops = false;               // This is direct::spares_link() of the sender.
  bool replaces_plan = false;       // In an `ask`: the carrier can replace a relay plan.
  bool ignore_subscribers = false;  // See GroupState::ignore_subscribers.
  bool departs = false;             // The publisher is about to stop.
  Peers children = {};              // A report has the sender's.
  PathList list = {};

  // The latest message, if there is one. It lacks a body if that was not kept.
  MessageId id = {};
  Chain chain = {};
  std::uint32_t age_ms = 0;
  Buffer body = {};
  std::uint64_t messages = 0;  // The path has carried so many.

  PathRef path() const noexcept { return {origin, serial}; }
};

// Messages and receipts of any number of paths.
struct DirectData {
  Buffer header = {};  // scribe/direct/records.hpp has its format.
  Buffer body = {};
  // These two are not transmitted. They are for the sender's outbox, as in InterestData.
  Id key = {};
  bool urgent = false;
};

}  // namespace canopy::wire
