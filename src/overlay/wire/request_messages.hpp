// The messages of an anycast's search, and of the replies to a request. They are plain structs.
// anycast_messages.hpp has the direct offers that can follow a search.
//
// A `body` holds encoded content (content.hpp) that no peer on the way looks into. It is encoded
// once, and all copies share it.
#pragma once

#include <cstdint>

#include "overlay/wire/group_types.hpp"

namespace canopy::wire {

// --- Anycasts ---

// How an anycast is shared among equally near members
// (overlay/scribe/request/anycast_balancer.hpp).
enum class AnycastPhase : std::uint8_t {
  search = 0,   // the first member with room takes it
  ascend = 1,   // it travels up the tree while the parent is near
  descend = 2,  // it travels down to the member whose turn it is
  compare = 3,  // the first member without a backlog takes it
};

struct AnycastBalance {
  AnycastPhase phase = AnycastPhase::search;
  std::uint32_t turn = 0;
  std::uint32_t hops = 0;  // while ascending and descending
  PeerRef fallback = {};   // the least loaded member so far
  std::uint32_t fallback_backlog = 0;
  std::uint32_t attempt = 0;  // from 1; a retry after silence keeps it; 0 if not balanced
  std::uint32_t sharers = 0;  // the near members that take turns
  bool alone = false;         // the group has only one member
};

// Asks a willing member for an AnycastInvitation instead of taking the message.
struct AnycastSender {
  std::uint64_t line = 0;  // the origin's number for it; 0: no invitation is wanted
  bool patient = false;    // members without room are to call the origin when they have some
  std::uint64_t waited_us = 0;
  bool metered = false;  // a peer on the way limits rates, so each message needs its own search
};

// Depth-first search for one willing member. The origin sends it again, with the
// same id, while it does not know how the search has ended.
struct Anycast {
  Id group = {};
  MessageId id = {};
  PeerRef origin = {};
  Peers visited = {};
  Peers to_visit = {};
  Buffer body = {};
  ProofRef proof = {};
  std::uint32_t within_ms = 0;  // so long the origin waits
  bool wants_reply = false;     // from the member that takes it
  Peers passed_over = {};       // members that have had it, and are not to have it again
  bool met_busy = false;        // others that do not take it now
  AnycastBalance balance = {};
  AnycastSender sender = {};
};

struct AnycastReply {
  MessageId id = {};
  // canopy::errc, 0 = a member took it; busy: there are members, none is willing
  std::uint16_t error = 0;
  PeerRef member = {};
  bool searching = false;            // neither; sent now and then by a long search
  std::uint32_t retry_after_ms = 0;  // errc::limit: too early; then there is room again
};

// --- Requests, between the asker and a member that has the request ---

enum class ReplyKind : std::uint8_t {
  given = 1,
  declined = 2,  // none will come in its place
};

// Sent again until it is acknowledged. `number` counts the sender's replies to the
// request, from 1.
struct Reply {
  MessageId id = {};  // of the request
  std::uint32_t number = 0;
  ReplyKind kind = ReplyKind::given;
  bool last = false;         // all that the sender will say
  std::uint32_t status = 0;  // the replier's own word; 0: all went well
  Buffer body = {};
};

enum class AskerState : std::uint8_t {
  waits = 1,  // and has the reply of that number
  over = 2,   // waits no longer, and has not taken the reply
};

// To a Reply, or to a RequestCheck (number 0).
struct ReplyAck {
  MessageId id = {};
  std::uint32_t number = 0;
  AskerState state = AskerState::waits;
  // It says the same of this many further requests, with the next ids (cumulative.hpp).
  std::uint8_t following = 0;
};

// The sender has the request, and wants to know whether it is still waited for.
struct RequestCheck {
  MessageId id = {};
};

// Nobody waits any more.
struct RequestCancel {
  MessageId id = {};
};

}  // namespace canopy::wire
