// The direct messages between the origin of anycasts and a member that takes them
// (overlay/scribe/request/anycasts.hpp). A member sends them only to an origin whose search named
// a line, and an origin only to a member that has invited it. Older peers therefore get none.
#pragma once

#include <cstdint>

#include "overlay/wire/scribe_messages.hpp"

namespace canopy::wire {

// The member has room. It answers a search, or calls an origin that waits for it.
struct AnycastInvitation {
  Id group = {};
  std::uint64_t line = 0;
  bool wants_reply = false;
  MessageId search = {};      // zero in a call
  std::uint32_t room = 0;     // messages
  std::uint32_t backlog = 0;  // unprocessed messages
  bool in_turn = false;       // the search met no other member first
  std::uint32_t sharers = 0;  // these three are copied from the search
  bool alone = false;
  bool metered = false;
};

// A batch (batch.hpp), of which the member takes as many messages as it can, from the first on.
struct AnycastOffer {
  Id group = {};
  std::uint64_t line = 0;
  bool wants_reply = false;  // then `count` is 1
  MessageId id = {};         // of the last message
  std::uint32_t count = 1;
  Buffer body = {};
  ProofRef proof = {};
  std::uint32_t within_ms = 0;
  std::uint64_t serial = 0;       // differs in each copy of the offer
  bool repeated = false;          // earlier copies are void once this one has been answered
  std::uint32_t backlog_max = 0;  // that the member may reach by taking these; 0: no limit
  // Once the member has refused an offer for lack of room, it refuses the rest of the same series.
  // This keeps later messages from overtaking the refused ones.
  std::uint64_t series = 0;
  bool patient = false;  // the origin waits in line if there is no room
  std::uint64_t waited_us = 0;
  std::uint64_t next_sequence = 0;  // of the message that waits behind these; 0 if there is none
  std::uint64_t next_waited_us = 0;
};

// Why a member takes no more.
enum class AnycastRefusal : std::uint8_t {
  none = 0,
  backlog = 1,   // it has reached backlog_max
  waits = 2,     // it has no room, and will call the origin
  full = 3,      // it has no room, and will not call
  declined = 4,  // it has room, but not for the next message
  absent = 5,    // it is not a member, or is leaving
  denied = 6,    // by the access list
};

struct AnycastReceipt {
  std::uint64_t line = 0;
  MessageId id = {};  // of the offer's first message
  std::uint64_t serial = 0;
  std::uint32_t taken = 0;
  AnycastRefusal refusal = AnycastRefusal::none;
  std::uint32_t room = 0;       // before it took these
  std::uint32_t processed = 0;  // of the group's anycasts from all origins; wraps around
};

// Answers a call: the line has nothing left for this member.
struct AnycastWithdrawal {
  Id group = {};
  std::uint64_t line = 0;
  bool wants_reply = false;
};

}  // namespace canopy::wire
