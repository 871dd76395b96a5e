// The messages that take a publish to its root and down the tree, with those for acknowledgements,
// order, losses and flow control. They are plain structs.
//
// A `body` holds encoded content (content.hpp) that no peer on the way looks into. It is encoded
// once, and all copies share it.
#pragma once

#include <cstdint>

#include "overlay/wire/group_types.hpp"

namespace canopy::wire {

// --- Between a publisher and the root ---

// Who has a tracked multicast, below one node or in all.
struct Reach {
  std::uint64_t members = 0;  // at least so many
  bool complete = false;      // nobody is missing
  Peers unreachable = {};     // tops of subtrees that are not known to have it
  std::uint64_t more = 0;     // such that are not listed
};

// To the root, routed or (from its address in the publisher's cache) direct.
struct Publish {
  Id group = {};
  GroupName name = {};
  MessageId id = {};
  PeerRef origin = {};
  AckMode ack = AckMode::none;
  std::uint64_t after = 0;  // ordered: the publisher's message before it, if that is unconfirmed
  Buffer body = {};
  std::uint32_t within_ms = 0;  // ack members: so long the publisher waits
  ProofRef proof = {};
  std::uint32_t reply_within_ms = 0;  // so long it waits for replies; 0: it wants none
  std::uint32_t count = 1;    // messages in `body`; the other fields describe the last (batch.hpp)
  Position stored = {};       // in a durable group's log
  bool in_filters = false;    // pattern subscribers get it from their filters' trees
  std::uint64_t holder = 0;   // boot_mark() of a gateway that has kept the body
  std::uint32_t omitted = 0;  // only to the holder: replaces `count` and `body`
  PeerRef root = {};          // with `omitted`: where the holder sends it
  bool in_routes = false;     // subscribers with routes get it from the publisher
  Chain chain = {};
  Position acked = {};  // ordered: of the publisher's latest acknowledged message
};

struct PublishAck {
  MessageId id = {};
  std::uint16_t error = 0;  // canopy::errc
  PeerRef root = {};        // for the publisher's cache
  std::uint64_t epoch = 0;  // 0 in an ordered group: its position is not known any more
  std::uint64_t sequence = 0;
  bool ordered = false;              // the group
  bool pending = false;              // ack members: the root has it; the answer follows
  Reach reach = {};                  // ack members
  std::uint32_t retry_after_ms = 0;  // errc::limit: too early; then there is room again
  std::uint32_t count = 1;           // messages with consecutive positions, up to `sequence`
  std::uint32_t window = 0;          // unacknowledged bytes allowed; 0 if the root wants no batches
  bool no_members = false;           // the root is alone in the tree, and no member
  bool deleted = false;              // errc::no_such_group: it was deleted, not forgotten
  bool members_missing = false;      // with no_members: a subtree was lost, and may return
};

// Tells a publisher who routed, without asking for an ack, where the root is.
struct RootAddress {
  Id group = {};
  PeerRef root = {};
};

// --- Along the tree ---

// Asks whoever gets the multicast to tell its sender who has it below: a tracked
// one. The round names the asking, as a repetition under another root is another
// one; in an ordered group it is the position, and not carried here.
struct Tracking {
  std::uint32_t within_ms = 0;  // so long the sender waits; 0: it does not ask
  Position round = {};
};

// Somebody waits for replies to a multicast.
struct Asking {
  PeerRef asker = {};           // nobody: it is no request
  std::uint32_t within_ms = 0;  // so long it waits from here on; 0: no longer
};

// The chunks that carry a multicast through a relay plan (plan_messages.hpp).
struct ChunkRange {
  std::uint64_t stream = 0;  // 0 if no plan carries it
  std::uint64_t first = 0;
  std::uint32_t count = 0;

  explicit operator bool() const noexcept { return stream != 0; }
  std::uint64_t last() const noexcept { return first + count - 1; }
};

// Along the tree's edges. In a best-effort group the epoch is 0, and the sequence
// a number by which members count what they miss (overlay/scribe/state/loss_meter.hpp).
struct Multicast {
  Id group = {};
  MessageId id = {};
  std::uint64_t epoch = 0;
  std::uint64_t sequence = 0;
  Buffer body = {};
  Tracking tracking = {};
  // Best-effort: the epoch of its root, of which the later one is larger. Tells
  // which of two messages is the later one.
  std::uint64_t reign = 0;
  Asking asking = {};
  std::uint32_t count = 1;  // messages in `body`; the other fields describe the last (batch.hpp)
  bool after_congestion = false;  // a congested link dropped the messages just before these
  Position stored = {};           // in a durable group's log
  ChunkRange chunks = {};
  bool in_filters = false;    // as in Publish
  std::uint32_t omitted = 0;  // as in Publish
  bool in_routes = false;     // as in Publish
  Chain chain = {};
};

enum class TrackState : std::uint8_t {
  under_way = 1,  // the sender has it, and waits for its children
  done = 2,       // as far as it will get
  missing = 3,    // the sender has not got it
  stranger = 4,   // the sender is none of the receiver's children
};

// A child's answer to a tracked multicast. Of several who sent it, one only is
// told the number of members.
struct MulticastAck {
  Id group = {};
  MessageId id = {};
  Position round = {};
  TrackState state = TrackState::done;
  Reach reach = {};
  Position latest = {};  // best-effort: if another root's later round may have been here
};

// To a child that has it, but has not answered for its children.
struct AckRequest {
  Id group = {};
  MessageId id = {};
  Position round = {};
};

// --- Ordered groups: what travels among the multicasts, in order ---

// The epoch begins. `previous` is the last position before it that its root
// knows of; exact: there is none between.
struct EpochStart {
  Id group = {};
  std::uint64_t epoch = 0;
  Position previous = {};
  bool exact = false;
  // A root that was cut off has published this many messages after this position of its former
  // epoch. They are never sent again, so whoever left that epoch earlier has lost them.
  Position abandoned_after = {};
  std::uint64_t abandoned = 0;
};

// Nobody has any more what lies between the receiver's position and this one,
// itself included.
struct LostUpTo {
  Id group = {};
  Position position = {};
  bool congestion = false;  // the messages left the history while a link was too slow
};

// The sender's latest position, once a group has fallen quiet: what was last may
// have got lost.
struct LatestPosition {
  Id group = {};
  Position position = {};
};

// The sender has everything up to `after`, and wants what follows; up to, and
// without, `before` if that is given.
struct RefillRequest {
  Id group = {};
  Position after = {};
  Position before = {};
};

// --- The latest message of a group, for members that have just joined ---

// To the parent; or to a child that has told of a later message than the sender has.
struct LastRequest {
  Id group = {};
};

// An answer; unasked for if a child or a former root has a later one than the
// receiver may have. A hint: there is a later one, which can be asked for.
struct LastReply {
  Id group = {};
  // Later messages have larger ones: the position in an ordered group, else the
  // root's reign and its count of messages, with the top bit set. None if that is not known.
  Position stamp = {};
  bool found = false;
  bool hint = false;
  MessageId id = {};
  std::uint64_t epoch = 0;  // these as in Multicast
  std::uint64_t sequence = 0;
  std::uint64_t reign = 0;
  Buffer body = {};
  std::uint32_t age_ms = 0;
};

// --- Losses and their recovery ---

// Sent down a best-effort tree after a repair, so that members notice losses in a quiet group.
struct StreamUpdate {
  Id group = {};
  StreamState stream = {};
};

// It can be routed to a group's root or, with the publisher's
// id as `group` and without an origin, to a publisher.
struct RecoveryData {
  Id group = {};
  Buffer body = {};     // scribe/recovery/records.hpp
  PeerRef origin = {};  // a publisher or witness that writes to the root
  Peers peers = {};
  ProofRef proof = {};          // of the origin's right to publish
  std::uint32_t cached_ms = 0;  // to be added to the ages in the body
  bool urgent = false;          // it counts as control traffic; not transmitted
};

// --- Flow control (overlay/scribe/flow/flow_control.hpp) ---

// Follows a stretch of multicasts down a tree edge. Marks grow.
struct CreditRequest {
  Id group = {};
  std::uint64_t mark = 0;
  bool ignore_subscribers = false;  // as in GroupState
  bool draining = false;            // no more messages follow, so subscribers need no room
};

// The sender's subtree has room for everything up to `mark`. A mark below the requested one means
// that the sender is alive and is waiting for a consumer.
struct Credit {
  Id group = {};
  std::uint64_t mark = 0;
  std::uint32_t window = 0;  // the most bytes in flight that the subtree has memory for
  bool slow = false;         // the sender waits for chunks that arrive below the minimum rate
  bool drops = false;        // as in Membership
};

// The root holds the receiver's publishes, from sequence number `first`, until it has credit.
struct PublishHeld {
  Id group = {};
  std::uint64_t first = 0;
  bool overflow = false;  // the root had no room for some, which must be sent again
};

}  // namespace canopy::wire
