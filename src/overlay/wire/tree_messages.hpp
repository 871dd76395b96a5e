// The messages that build, repair and inspect a Scribe tree, and that count its members. They are
// plain structs. A GroupJoin or TreeRequest can be routed to the group's id; the others are direct.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include <canopy/flow.hpp>

#include "overlay/wire/group_types.hpp"

namespace canopy::wire {

// --- Joining and leaving ---

// What a child says of itself. Only members need a right to be in the tree.
enum class Claim : std::uint8_t {
  none = 0,     // no peer sends this, and it grants nothing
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
  std::uint32_t life = 0;   // the group's, which the list is of
  StreamState stream = {};
  bool durable = false;
  PathList direct = {};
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
  // Of a deleted group: its last position, or with epoch 0 its last loss number.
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

// --- Access lists ---

// A parent's list is another one now; null: everybody may everything. Answered by an
// AccessClaim.
struct AccessUpdate {
  Id group = {};
  AccessRef access = {};
  std::uint32_t life = 0;  // as in JoinAck
  bool durable = false;    // a create can make a group with members durable
};

// What the sender, a child, is in the group, by the list with this mark (0: none).
struct AccessClaim {
  Id group = {};
  Claim claim = Claim::none;
  std::uint64_t mark = 0;
  ProofRef proof = {};
};

// --- Repair ---

// The parent no longer is one (it departs, or never knew this child): re-JOIN.
struct Orphaned {
  Id group = {};
};

// The way from the root to the sender has changed.
struct RootPathUpdate {
  Id group = {};
  Peers root_path = {};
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
  // These are as in scribe::EdgeTally.
  std::uint16_t multicasts_sent = 0;
  std::uint8_t shortfalls = 0;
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

// --- Inspection ---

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
  Peers direct_publishers = {};   // at the root
};

}  // namespace canopy::wire
