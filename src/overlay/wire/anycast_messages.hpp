// The direct messages between the origin of anycasts and a member that takes them
// (overlay/scribe/request/anycasts.hpp).
//
// A *line* is the queue of an origin's anycasts for one group, and `line` is the origin's number
// for it. A member sends these messages only to an origin whose search named a line, and an origin
// only to a member that has invited it.
#pragma once

#include <cstdint>

#include "overlay/wire/scribe_messages.hpp"

namespace canopy::wire {

// A member says that it has room. It either answers a search, or *calls* an origin that waits for
// it.
struct AnycastInvitation {
  Id group = {};
  std::uint64_t line = 0;
  bool wants_reply = false;
  MessageId search = {};      // The search that this answers, or zero in a call.
  std::uint32_t room = 0;     // The number of messages that the member can take.
  std::uint32_t backlog = 0;  // The number of messages that it has not processed yet.
  bool in_turn = false;       // The search met no other member first.
  // These three are copied from the search (AnycastBalance and AnycastSender).
  std::uint32_t sharers = 0;
  bool alone = false;
  bool metered = false;
};

// A batch (batch.hpp), of which the member takes as many messages as it can, from the first on.
struct AnycastOffer {
  Id group = {};
  std::uint64_t line = 0;
  bool wants_reply = false;  // If this is set, `count` is 1.
  MessageId id = {};         // The id of the last message.
  std::uint32_t count = 1;
  Buffer body = {};
  ProofRef proof = {};
  std::uint32_t within_ms = 0;
  std::uint64_t serial = 0;  // It differs in each copy of the offer.
  bool repeated = false;     // Earlier copies are void once this one has been answered.
  // The member takes messages only until its backlog reaches this. With 0 there is no limit.
  std::uint32_t backlog_max = 0;
  // Once the member has refused an offer for lack of room, it refuses the rest of the same series.
  // This keeps later messages from overtaking the refused ones.
  std::uint64_t series = 0;
  bool patient = false;  // The origin waits for a call if there is no room.
  std::uint64_t waited_us = 0;
  // The sequence of the message that waits behind these, or 0 if there is none.
  std::uint64_t next_sequence = 0;
  std::uint64_t next_waited_us = 0;
};

// Why a member takes no more.
enum class AnycastRefusal : std::uint8_t {
  none = 0,
  backlog = 1,   // It has reached backlog_max.
  waits = 2,     // It has no room, and will call the origin.
  full = 3,      // It has no room, and will not call.
  declined = 4,  // It has room, but not for the next message.
  absent = 5,    // It is not a member, or is leaving.
  denied = 6,    // The access list refuses the origin.
};

// Answers the copy of an offer that has this `serial`.
struct AnycastReceipt {
  std::uint64_t line = 0;
  MessageId id = {};  // The id of the offer's first message.
  std::uint64_t serial = 0;
  std::uint32_t taken = 0;
  AnycastRefusal refusal = AnycastRefusal::none;
  std::uint32_t room = 0;  // The member's room before it took these messages.
  // Counts the group's anycasts that the member has processed, from all origins. It wraps around.
  std::uint32_t processed = 0;
  // It also answers this many further offers, with the next ids and serials (cumulative.hpp).
  std::uint8_t following = 0;
};

// Answers a call: the line has nothing left for this member.
struct AnycastWithdrawal {
  Id group = {};
  std::uint64_t line = 0;
  bool wants_reply = false;
};

}  // namespace canopy::wire
