// What one node knows about one group as its root, or as the holder of a replica of the root's
// state. A record outlasts the node's place in the group's tree (state/group.hpp), and changes its
// role when the root changes. No I/O. Not thread-safe.
#pragma once

#include <cstdint>
#include <vector>

#include "base/peer.hpp"
#include "base/time.hpp"
#include "overlay/wire/scribe_messages.hpp"

namespace canopy::scribe {

// Where a root's messages end when it hands over: a position in an ordered group, and otherwise a
// number of the loss meter.
struct ReignEnd {
  wire::Position closed;
  std::uint64_t last_number = 0;

  // A loss number has a count in its low bits, and above them its reign's mark, which is never 0.
  static constexpr unsigned mark_shift = 40;

  static ReignEnd of(const wire::GroupState& state) { return {state.closed, state.last_number}; }
  void write_to(wire::GroupState& state) const {
    state.closed = closed;
    state.last_number = last_number;
  }
  // A root that replaced an unreachable one, and numbered no message, says so when it gives the
  // group back: it sends a last number without a mark.
  void mark_unused() { last_number = 1 + (last_number >> mark_shift); }
  bool is_unused() const { return last_number != 0 && last_number >> mark_shift == 0; }
  // Whether the root has numbered only its own messages, and is going to publish them again.
  bool is_withdrawn() const { return is_unused() && closed.sequence != 0; }
  explicit operator bool() const { return closed || last_number != 0; }
  friend bool operator==(const ReignEnd&, const ReignEnd&) = default;
};

// What a node knows about another peer's copy of one version of a state.
enum class CopyStatus : std::uint8_t {
  confirmed,  // The peer has it.
  sent,       // This node, which is not the root, has sent it and awaits the confirmation.
  assumed,    // The root sends it to that peer, so this node does not.
};

// When a root dies, its successor's record goes from `replica` through `rootless` to `root`.
enum class RootRole : std::uint8_t {
  // This node only stores the state. RootRecord::root sent it last, unless that is empty.
  replica,
  // As `replica`, but RootRecord::root has failed, and no root has confirmed the copy since.
  rootless,
  // This node serves the group: its Group has the standing `root` or `handing_over`.
  root,
  // As `root`, but the node was paused or isolated, so another may have taken over. It serves no
  // publish or change until a search has ended.
  in_doubt,
};

// Each event has no effect in the roles that it does not name.
enum class RoleEvent : std::uint8_t {
  root_failed,      // replica -> rootless
  root_heard,       // rootless -> replica: a root has sent the state or a matching digest.
  state_offered,    // rootless -> replica: this node routes the state to the next root.
  service_began,    // any role -> root
  was_absent,       // root -> in_doubt
  search_ended,     // in_doubt -> root
  service_stopped,  // root or in_doubt -> replica
};

// After a partition, the other side may have a second root of the group, called a rival. Only a
// root's check becomes due. If the node stops serving, it stays due until a search ends, a peer
// returns or the node serves again.
enum class RivalCheck : std::uint8_t {
  // No peer has returned to this root since it began to serve, or since its last search.
  none,
  // A peer has returned. While rings merge, a routed message starts a search and waits for it.
  due,
  // As `due`, but this node had no neighbour left, so a direct message starts the search too.
  due_after_isolation,
};

enum class RivalEvent : std::uint8_t {
  peer_returned,
  peer_returned_to_lone_node,
  checked,  // A search has ended, or this node has just become the root.
};

// The age of a time in a state, in which 0 stands for no time.
inline std::uint32_t nonzero_age(MonoTime time, MonoTime now) {
  const auto age = std::chrono::floor<std::chrono::milliseconds>(now - time).count();
  return static_cast<std::uint32_t>(std::clamp<std::int64_t>(age, 1, UINT32_MAX));
}

struct RootRecord {
  struct Holder {
    PeerRef peer;
    std::uint64_t epoch = 0;
    std::uint64_t version = 0;
    CopyStatus status = CopyStatus::confirmed;
  };

  RootRole role() const noexcept { return role_; }
  void change_role(RoleEvent event) noexcept;
  // Whether this node is the root, as far as it knows.
  bool is_own() const noexcept { return role_ == RootRole::root || role_ == RootRole::in_doubt; }
  bool is_in_doubt() const noexcept { return role_ == RootRole::in_doubt; }
  bool is_rootless() const noexcept { return role_ == RootRole::rootless; }
  // A replica of a group that nobody has created may outlive the group, so it proves nothing.
  bool is_authoritative() const noexcept { return is_own() || state.created || state.deleted(); }

  RivalCheck rival_check() const noexcept { return rival_check_; }
  void change_rival_check(RivalEvent event) noexcept;

  wire::GroupState state;
  MonoTime touched{};  // When a root last confirmed the replica, or the own group was last in use.
  MonoTime forget_at = never;  // When the tombstone of a deleted group expires.
  // These stand for the ages of GroupState's list of publishers, on this node's clock.
  MonoTime listed_since = never;
  MonoTime gap_at = MonoTime::min();
  MonoTime ended_at{};

  // --- As a replica ---
  PeerRef root;         // The peer that sent the state as its root, and counts on this copy.
  PeerRef former_root;  // The one before it.

  // --- Other peers' copies (root_states.hpp, replica_repair.hpp) ---
  std::vector<Holder> holders;
  MonoTime short_since = never;  // Since then, a copy has been missing.
  std::uint32_t placed_in = 0;   // The version of the ring in which all keepers had this state.

  // --- As a root that has taken over from a failed one (roots_takeover.cpp) ---
  PeerRef replaced_root;     // The unreachable root whose reign came just before this one.
  MonoTime orphans_until{};  // Until then, publishes wait for its children to rejoin.
  MonoTime claims_until{};   // Until then, a publisher may still claim a direct path.

  // --- As a root that was handed the group (roots_handover.cpp) ---
  // The old root, or after a failure the child that has the end of the order. It may be closer to
  // the id, but is not given the group before `predecessor_until`.
  PeerRef predecessor;
  PeerRef given_by;  // The peer that handed over last. Unlike `predecessor`, it is never cleared.
  MonoTime predecessor_until{};
  ReignEnd taken;                      // Where the messages of `given_by` ended.
  std::vector<ReignEnd> taken_before;  // Earlier handovers, whose copies may still arrive.

  // --- As a root that hands the group over (roots_handover.cpp) ---
  PeerRef successor;  // The peer to which a handover is under way.
  PeerRef given_to;   // The successor that has confirmed the handover.
  ReignEnd given;     // What the latest successor has been sent. It is empty while that is queued.
  MonoTime given_until{};  // Until then, other peers' searches are told that the group has moved.

  // --- As one of two roots (roots_rivals.cpp) ---
  std::uint64_t merged_epoch = 0;  // The first epoch after a merge with another order.
  MonoTime rival_told_until{};     // Until then, further reports of a lost rival are repeats.

  // Until then, publishes wait for the next root's copy of the list of publishers.
  MonoTime listed_by{};

  // These flags are independent of each other.
  // The root may lack this state, so the node offers it until a root answers. It does not expire.
  bool offer_pending = false;
  // This node has abdicated, and may have served beside the root that is going to hand over to it.
  bool rivalled = false;
  bool tracing = false;   // A trace of the route to the successor is under way.
  bool was_left = false;  // The last member has left at some time while this node was the root.
  // This node is not known to be a holder, and has passed the state on or read it from its disk. It
  // sends no copies.
  bool is_surplus = false;

 private:
  RootRole role_ = RootRole::replica;
  RivalCheck rival_check_ = RivalCheck::none;
};

}  // namespace canopy::scribe
