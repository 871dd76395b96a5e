// The messages of the Scribe layer, as plain structs.
//
// `body` fields hold encoded content (user headers and payload, see
// content.hpp) that no peer on the way looks into: encoded once, shared by all
// copies.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include <canopy/flow.hpp>

#include "base/buffer.hpp"
#include "base/id.hpp"
#include "base/peer.hpp"
#include "overlay/wire/access.hpp"
#include "overlay/wire/pastry_messages.hpp"

namespace canopy::wire {

// A group is named by (name, creator); its id is SHA-1(name + creator).
struct GroupName {
  std::string name = {};
  std::string creator = {};
  friend bool operator==(const GroupName&, const GroupName&) = default;
};

// Names a multicast for ever: a retry carries the same one.
struct MessageId {
  Id publisher = {};
  std::uint64_t incarnation = 0;
  std::uint64_t sequence = 0;
  friend auto operator<=>(const MessageId&, const MessageId&) = default;
};

// The same boot of it: the sequences tell which message is later.
inline bool same_publisher(const MessageId& a, const MessageId& b) noexcept {
  return a.publisher == b.publisher && a.incarnation == b.incarnation;
}

// A place in an ordered group's order. Epochs only grow; multicasts of one count
// from 1, and 0 is the epoch's start. The default stands for none.
struct Position {
  std::uint64_t epoch = 0;
  std::uint64_t sequence = 0;
  explicit operator bool() const noexcept { return epoch != 0; }
  friend auto operator<=>(const Position&, const Position&) = default;
};

// A batch's place among its publisher's messages to the group (scribe/recovery/README.md). Peers up
// to version 0.4.0 drop it.
struct Chain {
  std::uint64_t stream = 0;   // the sequence in the id of the stream's first message; 0 for none
  std::uint64_t index = 0;    // counts the stream's messages from 1
  std::uint32_t skipped = 0;  // messages just before the batch whose publishes have failed
  bool continues = false;     // whoever has numbered the batch had numbered the one before it
  bool delayed = false;       // it was held back or fetched; not transmitted

  explicit operator bool() const noexcept { return stream != 0; }
  friend bool operator==(const Chain&, const Chain&) = default;
};

enum class GroupMode : std::uint8_t { best_effort = 1, ordered = 2, durable = 3 };
enum class AckMode : std::uint8_t { none = 0, root = 1, members = 2 };

// A store has removed the log of a durable group, because the group had reached this life. If the
// store has an earlier log nevertheless, a restore has brought it back.
struct LogRemoval {
  std::uint32_t life = 0;
  std::uint64_t store = 0;
  friend auto operator<=>(const LogRemoval&, const LogRemoval&) = default;
};

// A loan of a best-effort group's numbering (scribe/loan/README.md).
struct LoanRef {
  PeerRef holder = {};
  std::uint32_t serial = 0;  // among the holder's loans

  explicit operator bool() const noexcept { return static_cast<bool>(holder); }
  friend bool operator==(const LoanRef&, const LoanRef&) = default;
};

// What the root knows of a group and its replicas keep. (life, epoch, version) only
// grows; the larger one wins a merge, access lists apart.
struct GroupState {
  Id group = {};
  GroupName name = {};
  GroupMode mode = GroupMode::best_effort;
  std::uint64_t epoch = 0;
  std::uint64_t version = 0;
  bool created = false;  // by a create: kept while nobody is in the tree, else forgotten
  // In a handover of an ordered group: the position that the old root ended at.
  Position closed = {};
  AccessRef access = {};
  std::uint32_t life = 0;            // odd: the group was deleted; then, created anew
  std::uint32_t deleted_for_ms = 0;  // so long that is still to be remembered
  bool ignore_subscribers = false;   // subscribers never slow the group's publishers
  std::uint64_t last_number = 0;     // best-effort handover: the old root's last loss number
  std::uint64_t first_store = 0;     // of a durable group: the only store that may create its log
  LogRemoval log_removed = {};       // the latest one, of any life
  std::string first_gateway = {};    // the name of a gateway of `first_store`, for error messages
  Buffer subjects = {};              // of a durable group: an encoded durable::Subjects
  std::string created_by = {};       // the name of that peer, for people; it grants nothing
  std::uint64_t log_created_ms = 0;  // Unix time; peers up to ae117b8c leave it out
  LoanRef loan = {};           // best-effort handover: its holder numbers on from `last_number`
  bool awaits_claims = false;  // handover: a loan of an earlier root may still be claimed
  // The latest creates and deletes, so that no root carries out a late duplicate. Since 0.5.0.
  std::vector<std::uint64_t> requests = {};
  static constexpr std::size_t requests_max = 16;
  // In a handover since 0.5.0; see scribe/recovery/ledgers.hpp.
  std::uint32_t served_ms = 0;  // by the sender and the roots that handed over to it
  bool has_ledger = false;
  // Ordered: the last position of a failed root that its successor has found. Since 0.5.0.
  Position recovered = {};
  // Since 0.6.0. Unlike `life`, generations outlast tombstones (overlay/interest/README.md). Each
  // creation has a higher one than the last, or 0 if an older peer has passed the state on.
  std::uint32_t generation = 0;
  std::uint32_t deleted_generation = 0;  // the latest deleted one that the creation knew of
  // Since 0.6.0, as boot marks. Unless `listing_root` is 0, these processes know of every recent
  // message that this root has acknowledged (scribe/recovery/README.md).
  std::uint64_t listing_root = 0;
  std::vector<std::uint64_t> publishers = {};
  static constexpr std::size_t publishers_max = 16;

  bool deleted() const noexcept { return life % 2 == 1; }
  // Such a tombstone does not expire, because a gateway takes a log without one for a restored log.
  // Roots without generations may not have recorded the removal.
  bool awaits_log_removal() const noexcept {
    return deleted() && generation != 0 && first_store != 0 && log_removed.life < life;
  }
};

// The members in a node's subtree, itself included. The default stands for a
// node that does not say: one of an earlier version.
struct Membership {
  std::uint32_t members = 0;
  // Exact, but for who comes or goes just now: every branch says so, none was lost of
  // late, and nobody is on the way from one parent to another.
  bool complete = false;
  bool itself = false;   // the node is one of them
  bool watched = false;  // it, or somebody below, wants PresenceUpdates
  bool drops = false;    // all of their subscribers have the flow policy `drop`
  friend bool operator==(const Membership&, const Membership&) = default;
};

// --- Routed to the group's id ---

// What a child says of itself. Only members need a right to be in the tree.
enum class Claim : std::uint8_t {
  none = 0,     // it is of a version that knows no access lists
  carries = 1,  // for others
  member = 2,
};

// `child` wants the receiver as its parent. Each hop that is not in the tree
// yet adopts the child and sends a JOIN of its own. Sent direct, it is for the
// receiver alone, which adopts the child if it is in the tree and has fewer
// children entries than `entries`, or refuses.
struct GroupJoin {
  Id group = {};
  GroupName name = {};  // lets the root found the group and refuse another of the same hash
  PeerRef child = {};
  std::uint32_t nonce = 0;
  std::uint32_t entries = 0;
  Position position = {};  // ordered: up to here the child has everything
  bool straight = false;   // to get out of a loop: whoever is not in the tree passes it on
  Claim claim = Claim::none;
  ProofRef proof = {};
  Position last = {};  // the stamp of the latest message that the child knows of: see LastReply
};

struct GroupCreate {
  GroupState state = {};
  PeerRef origin = {};
  std::uint32_t nonce = 0;
  ProofRef proof = {};
  std::uint32_t within_ms = 0;  // so long the origin waits; 0: it does not say
};

// A question to the group's root, or something for it to do, about what a create
// has made.
enum class ChangeKind : std::uint8_t {
  look = 1,
  set_access = 2,  // if the list is still the one with the mark `expected`
  remove = 3,      // the group
  offer = 4,       // the sender has kept this state, which the root may lack
};
struct GroupChange {
  Id group = {};
  GroupName name = {};
  PeerRef origin = {};
  std::uint32_t nonce = 0;  // 0: of an offer
  ChangeKind kind = ChangeKind::look;
  std::uint64_t expected = 0;  // 0: the group has no list
  AccessRef access = {};
  ProofRef proof = {};
  std::vector<GroupState> states = {};  // one, or none
  std::uint32_t within_ms = 0;          // so long the origin waits; 0: it does not say
  bool repeated = false;                // an earlier root may have done it
};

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
  std::uint32_t count = 1;  // messages in `body`; the other fields describe the last (batch.hpp)
  bool waits_for_credit = false;  // the publisher understands PublishHeld
  Position stored = {};           // in a durable group's log
  bool in_filters = false;        // pattern subscribers get it from their filters' trees
  std::uint64_t holder = 0;       // boot_mark() of a gateway that has kept the body
  std::uint32_t omitted = 0;      // only to the holder: replaces `count` and `body`
  PeerRef root = {};              // with `omitted`: where the holder sends it
  bool in_routes = false;         // subscribers with routes get it from the publisher
  Chain chain = {};
  Position acked = {};  // ordered: of the publisher's latest acknowledged message
};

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

// Asks a willing member for an AnycastInvitation instead of taking the message. An older peer
// drops or ignores this part, so that the message is taken during the search.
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
  std::uint32_t within_ms = 0;  // so long the origin waits; 0: it does not say
  bool wants_reply = false;     // from the member that takes it
  Peers passed_over = {};       // members that have had it, and are not to have it again
  bool met_busy = false;        // others that do not take it now
  AnycastBalance balance = {};
  AnycastSender sender = {};
};

// --- Direct ---

struct GroupCreateReply {
  std::uint32_t nonce = 0;
  std::uint16_t error = 0;  // canopy::errc, 0 = created (or there already)
  bool existed = false;     // it was there already
  std::uint8_t mode = 0;    // GroupMode; 0: not known
};

struct GroupChangeReply {
  std::uint32_t nonce = 0;
  Id group = {};
  std::uint16_t error = 0;              // canopy::errc, 0 = done
  std::vector<GroupState> states = {};  // the group as it is now; none if there is none
  bool deleted = false;                 // there is none because it was deleted
  bool out_of_reach = false;            // or because its definition was not found; since 0.6.0
};

// How far a best-effort group's multicasts have got, in loss numbers
// (overlay/scribe/state/loss_meter.hpp).
struct StreamState {
  std::uint64_t latest = 0;    // 0 if unknown
  std::uint64_t previous = 0;  // the previous root's last number, if it handed over

  friend bool operator==(const StreamState&, const StreamState&) = default;
};

// The child is in the tree: its parents from the root down, the sender last.
struct JoinAck {
  Id group = {};
  std::uint32_t nonce = 0;
  Peers root_path = {};
  Position position = {};  // ordered: up to here the sender has everything
  // Best-effort: the child is not answered for in tracked multicasts up to this
  // round; ordered: up to `position`.
  Position tracked = {};
  AccessRef access = {};    // the group's
  Membership counted = {};  // as the JOIN had it, or a later word: so the child is counted
  Position last = {};       // the stamp of the latest message that the sender knows of
  // The group's, which the list is of; none: the sender does not say.
  std::optional<std::uint32_t> life = {};
  StreamState stream = {};
  bool durable = false;
  LoanRef loan = {};
};

// A parent's list is another one now; null: everybody may everything. Answered by an
// AccessClaim.
struct AccessUpdate {
  Id group = {};
  AccessRef access = {};
  std::optional<std::uint32_t> life = {};  // as in JoinAck
  bool durable = false;                    // a create can make a group with members durable
};

// What the sender, a child, is in the group, by the list with this mark (0: none).
struct AccessClaim {
  Id group = {};
  Claim claim = Claim::none;
  std::uint64_t mark = 0;
  ProofRef proof = {};
};

// Sent to a child that is in the tree already, too: it is denied from now on, or the
// group was deleted.
enum class JoinRefusal : std::uint8_t {
  loop = 1,
  name_conflict = 2,
  limit = 3,
  denied = 4,
  no_such_group = 5,
};
struct JoinRefused {
  Id group = {};
  std::uint32_t nonce = 0;
  JoinRefusal reason = JoinRefusal::loop;
  // Of a deleted group, since 0.3.0: its last position, or with epoch 0 its last loss number.
  Position last = {};
  // The sender is outside the tree: it has no room for the group, or cannot tell where it ended.
  bool cut_off = false;
};

// A subtree that a node answers for in tracked multicasts up to this round, though
// it cannot reach it: lost, or with another parent that answers from there on.
struct LostSubtree {
  PeerRef peer = {};  // its top; or nobody knows
  Position up_to = {};
  std::uint32_t for_ms = 0;  // then it is forgotten
  std::uint32_t count = 1;   // subtrees, if they are not named
};

enum class LeaveReason : std::uint8_t {
  gone = 0,      // out of the tree
  moved = 1,     // to another parent
  orphaned = 2,  // without any parent, for now
};

// The nonce is that of the sender's last JOIN that it is over with: a Leave
// that a newer JOIN has overtaken changes nothing.
struct Leave {
  Id group = {};
  std::uint32_t nonce = 0;
  LeaveReason reason = LeaveReason::gone;
  Position since = {};                 // moved: the other parent answers for it after this round
  std::vector<LostSubtree> lost = {};  // gone: what the sender has answered for
};

// The parent no longer is one (it departs, or never knew this child): re-JOIN.
struct Orphaned {
  Id group = {};
};

// The way from the root to the sender has changed.
struct RootPathUpdate {
  Id group = {};
  Peers root_path = {};
};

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
  std::uint8_t stripe = 0;
  Buffer key = {};
  Buffer body = {};
  Tracking tracking = {};
  // Best-effort: the epoch of its root, of which the later one is larger. Tells
  // which of two messages is the later one; 0: the root is of an earlier version.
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

// Per neighbour, in both roles at once: an order-independent hash and the
// number of the groups in which the sender is the receiver's parent, and of
// those in which it is its child.
struct TreeHeartbeat {
  std::uint64_t parent_hash = 0;
  std::uint32_t parent_count = 0;
  std::uint64_t child_hash = 0;
  std::uint32_t child_count = 0;
  // Where the sender is the parent: what the receiver has told it of members, and
  // was shown of them. 0: the sender does not say.
  std::uint32_t parent_words = 0;
};

// After a mismatch: the groups in which the sender is the receiver's parent
// (or child), in id order, in pages.
struct GroupSetPage {
  bool as_parent = false;
  bool reply = false;  // an answer; wants none
  Id first = {};       // the page speaks of the groups in [first, last]
  Id last = {};
  std::vector<Id> groups = {};
};

// --- Members: counted up the tree, shown down to those who want it ---

// Who came and who went, as far as it is known by name.
struct MemberChanges {
  Peers joined = {};
  Peers left = {};
  std::uint32_t more_joined = 0;  // such that are not named
  std::uint32_t more_left = 0;
};

// To the parent: the members in the sender's subtree have changed.
struct MemberWord {
  Id group = {};
  Membership below = {};
  MemberChanges changes = {};  // since the word before
};
struct MemberWords {
  std::vector<MemberWord> words = {};
  bool again = false;  // the two ends differed: what the parent has shown is wanted, too
};

// From the root down, where somebody wants it.
struct PresenceUpdate {
  Id group = {};
  std::uint32_t members = 0;  // of the whole group
  bool complete = false;      // as in Membership
  MemberChanges changes = {};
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
};

// The sender has the request, and wants to know whether it is still waited for.
struct RequestCheck {
  MessageId id = {};
};

// Nobody waits any more.
struct RequestCancel {
  MessageId id = {};
};

// Root state to the k closest peers, and from an old root to a closer one.
struct RootStates {
  std::uint32_t nonce = 0;
  bool handover = false;  // the receiver is to be the root from now on
  std::vector<GroupState> states = {};
  std::vector<Id> forgotten = {};  // empty groups whose replicas can go; since 0.3.0
  bool copies = false;             // the sender only holds them, and is not their root; since 0.5.0
};
struct RootStatesAck {
  std::uint32_t nonce = 0;  // 0: of a ReplicaDigest
  bool leaving = false;     // nothing is taken: the sender leaves the ring itself
  bool differs = false;     // what the sender keeps is not what the digest says: all is to be sent
};

// From time to time, instead of the states: an order-independent hash and the
// number of those that the sender, their root, takes the receiver to keep.
struct ReplicaDigest {
  std::uint64_t hash = 0;
  std::uint32_t count = 0;
};

// A new root that does not know the group asks the peers around it before it
// founds one. `root`: the answering peer is (or was until now) the root and
// serves a tree, which belongs below the asker.
struct RootStateRequest {
  std::uint32_t nonce = 0;
  Id group = {};
};
struct RootStateReply {
  std::uint32_t nonce = 0;
  Id group = {};
  bool root = false;
  std::vector<GroupState> states = {};  // one, or none if the group is unknown here
  // For so long yet a group that the sender does not know may have a tree.
  std::uint32_t bereft_for_ms = 0;
  bool handover = false;  // the sender has begun to hand the group over to the asker
  // Since 0.5.0; see scribe/root/catch_up.hpp.
  bool catching_up = false;  // the sender may still lack states that it is to keep
  bool owes_copies = false;  // it has more states to send to the asker
};

// For people who look: one peer's place in a tree.
struct TreeRequest {
  std::uint32_t nonce = 0;
  Id group = {};
  PeerRef origin = {};  // routed to the root first, then asked of each child directly
  bool brief = false;   // neither ancestors nor children are wanted
  ProofRef proof = {};  // of the right to join
};
struct TreeReply {
  std::uint32_t nonce = 0;
  Id group = {};
  bool in_tree = false;
  bool root = false;
  bool member = false;
  Peers root_path = {};
  Peers children = {};
  bool more_children = false;       // than one list may hold
  std::uint32_t round_trip_us = 0;  // to its parent; 0: not measured
  Position position = {};           // ordered: up to here the peer has everything
  Membership below = {};
  std::uint16_t error = 0;  // errc: nothing but that is told
  std::vector<SlowConsumer> slow_consumers = {};
  std::uint64_t messages = 0;  // the number of the latest message that the peer knows of
  bool durable = false;
  std::uint64_t plan_stream = 0;  // of the relay plan that the peer is in, or 0
  Peers plan_sources = {};        // by stripe; empty at the root
  LoanRef loan = {};              // at the root
};

// The sender is to be relieved of the receiver, its child, which looks for the
// best parent among the candidates: its siblings (bottleneck remover), or its
// parent's parent (path collapse).
struct Relocation {
  Id group = {};
  std::uint32_t entries = 0;  // a candidate with fewer children entries takes the child
  Peers candidates = {};
  std::vector<std::uint32_t> round_trips_us = {};  // of each to the sender; 0: not known
};

// Sent down a best-effort tree after a repair, so that members notice losses in a quiet group.
struct StreamUpdate {
  Id group = {};
  StreamState stream = {};
  LoanRef loan = {};
  Position last = {};  // as in JoinAck
};

// Between peers with feature::recovery. It can be routed to a group's root or, with the publisher's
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
  bool draining = false;  // no more messages follow, so subscribers need no room; since 0.3.0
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
