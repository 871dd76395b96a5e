// The values that several messages of the Scribe layer share: names, ids, positions and the state
// of a group. They are plain structs.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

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

// A batch's place among its publisher's messages to the group (scribe/recovery/README.md).
struct Chain {
  std::uint64_t stream = 0;   // the sequence in the id of the stream's first message; 0 for none
  std::uint64_t index = 0;    // counts the stream's messages from 1
  std::uint32_t skipped = 0;  // messages just before the batch whose publishes have failed
  bool continues = false;     // the root that passed the batch on had passed on the one before it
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

// One publisher's direct path to the members of a group (scribe/direct/README.md).
struct PathRef {
  PeerRef publisher = {};
  std::uint32_t serial = 0;  // among the publisher's paths

  friend bool operator==(const PathRef&, const PathRef&) = default;
};

// A group's direct paths, as its root tells them to the tree.
struct PathList {
  static constexpr std::size_t paths_max = 32;
  std::vector<PathRef> paths = {};
  std::uint32_t starts = 0;  // counts all paths so far, so that a peer notices one that it missed

  explicit operator bool() const noexcept { return starts != 0; }
  friend bool operator==(const PathList&, const PathList&) = default;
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
  std::uint64_t log_created_ms = 0;  // Unix time; a stored state may lack it
  bool awaits_claims = false;        // handover: a publisher may still claim a direct path
  // The latest creates and deletes, so that no root carries out a late duplicate.
  std::vector<std::uint64_t> requests = {};
  static constexpr std::size_t requests_max = 16;
  std::uint32_t served_ms = 0;  // handover: by the sender and the roots that handed over to it
  // Ordered: the last position of a failed root that its successor has found.
  Position recovered = {};
  // Unlike `life`, generations outlast tombstones (overlay/interest/README.md). Each
  // creation has a higher one than the last, or 0 if the state was stored without one.
  std::uint32_t generation = 0;
  std::uint32_t deleted_generation = 0;  // the latest deleted one that the creation knew of
  // These peers know of every message of the last `listed_ms` that the root has acknowledged,
  // unless it is as old as `gap_age_ms` (scribe/recovery/README.md). An age of 0 stands for none.
  Peers publishers = {};
  static constexpr std::size_t publishers_max = 64;
  std::uint32_t listed_ms = 0;
  std::uint32_t gap_age_ms = 0;
  // The streams of publishers that have ended, as an encoded recovery::LedgerCopy of this age.
  Buffer ended = {};
  std::uint32_t ended_age_ms = 0;

  // Removes what describes the present root's publishers, and not the group.
  void forget_publishers() {
    publishers.clear();
    listed_ms = 0;
    gap_age_ms = 0;
    ended = {};
    ended_age_ms = 0;
  }

  bool deleted() const noexcept { return life % 2 == 1; }
  bool is_created_without_log() const noexcept { return created && mode != GroupMode::durable; }
  // Such a tombstone does not expire, because a gateway takes a log without one for a restored log.
  // Roots without generations may not have recorded the removal.
  bool awaits_log_removal() const noexcept {
    return deleted() && generation != 0 && first_store != 0 && log_removed.life < life;
  }
};

// The members in a node's subtree, itself included. The default stands for a
// node that has not said so yet.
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

// How far a best-effort group's multicasts have got, in loss numbers
// (overlay/scribe/state/loss_meter.hpp).
struct StreamState {
  std::uint64_t latest = 0;    // 0 if unknown
  std::uint64_t previous = 0;  // the previous root's last number, if it handed over

  friend bool operator==(const StreamState&, const StreamState&) = default;
};

}  // namespace canopy::wire
