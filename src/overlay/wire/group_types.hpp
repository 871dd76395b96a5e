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
  std::uint64_t log_created_ms = 0;  // Unix time; a stored state may lack it
  LoanRef loan = {};           // best-effort handover: its holder numbers on from `last_number`
  bool awaits_claims = false;  // handover: a loan of an earlier root may still be claimed
  // The latest creates and deletes, so that no root carries out a late duplicate.
  std::vector<std::uint64_t> requests = {};
  static constexpr std::size_t requests_max = 16;
  // In a handover; see scribe/recovery/ledgers.hpp.
  std::uint32_t served_ms = 0;  // by the sender and the roots that handed over to it
  bool has_ledger = false;
  // Ordered: the last position of a failed root that its successor has found.
  Position recovered = {};
  // Unlike `life`, generations outlast tombstones (overlay/interest/README.md). Each
  // creation has a higher one than the last, or 0 if the state was stored without one.
  std::uint32_t generation = 0;
  std::uint32_t deleted_generation = 0;  // the latest deleted one that the creation knew of
  // These are boot marks. Unless `listing_root` is 0, these processes know of every recent
  // message that this root has acknowledged (scribe/recovery/README.md).
  std::uint64_t listing_root = 0;
  std::vector<std::uint64_t> publishers = {};
  static constexpr std::size_t publishers_max = 16;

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
