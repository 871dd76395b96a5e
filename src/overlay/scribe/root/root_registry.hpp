// What this node knows of groups as states: of those that it is the root of,
// and of those that it keeps a replica of for another root.
//
// (life, epoch, version) of a state only grows, and the larger one wins; its access
// list is merged by rules of its own (access.hpp). A deleted group is kept as that
// for a while, so that no old state brings it back. A data structure without I/O;
// roots.cpp moves the states around. Not thread-safe.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "base/id.hpp"
#include "base/peer.hpp"
#include "base/time.hpp"
#include "overlay/scribe/common/id_map.hpp"
#include "overlay/wire/scribe_messages.hpp"

namespace canopy::scribe {

// Where a root's messages end when it hands over: a position in an ordered group, and otherwise a
// number of the loss meter. Peers of the first release name neither for a best-effort group.
struct ReignEnd {
  wire::Position closed;
  std::uint64_t last_number = 0;
  wire::LoanRef loan = {};  // its holder numbers on

  static ReignEnd of(const wire::GroupState& state) {
    return {state.closed, state.last_number, state.loan};
  }
  void write_to(wire::GroupState& state) const {
    state.closed = closed;
    state.last_number = last_number;
    state.loan = loan;
  }
  // A root that replaced an unreachable one, and numbered no message, says so when it gives the
  // group back: its last number has no reign's mark. Releases up to ae117b8c report a change of
  // root.
  void mark_unused() { last_number = 1 + (last_number >> 40); }
  bool is_unused() const { return last_number != 0 && last_number >> 40 == 0; }
  // It has numbered only its own messages, and publishes them again.
  bool is_withdrawn() const { return is_unused() && closed.sequence != 0; }
  explicit operator bool() const { return closed || last_number != 0; }
  friend bool operator==(const ReignEnd&, const ReignEnd&) = default;
};

// What a node knows about another peer's copy of one version of a state.
enum class CopyStatus : std::uint8_t {
  confirmed,
  sent,     // by this node, which is not the root
  assumed,  // the root sends it
};

struct RootRecord {
  wire::GroupState state;
  bool own = false;        // this node is the root
  bool doubted = false;    // own: another may be by now; it asks before it serves
  bool offered = true;     // not own: whoever is the root has what is kept here
  bool rootless = false;   // a replica: its root has gone, and no other has confirmed it
  bool rivalled = false;   // not own: it may have served beside the root that is to hand over
  bool unchecked = false;  // own: a peer has returned, and no search for a rival has ended since
  bool isolated = false;   // unchecked: this node was alone until then
  bool tracing = false;    // own: the route to its successor is being traced
  bool was_left = false;   // own: its last member has left at some time
  MonoTime touched{};      // a replica: last confirmed by a root; own: last in use
  MonoTime forget_at = never;  // a deleted group
  PeerRef root;                // a replica: who sent it, and takes this node to keep it
  PeerRef former_root;         // the one before that; only compared
  PeerRef predecessor;         // own: who handed it over; it may be closer for a while yet
  PeerRef replaced_root;       // own: the unreachable root whose reign came just before this one
  MonoTime listed_by{};        // own: until then publishes wait for the successor's copy
  MonoTime claims_until{};     // own: a holder of the failed root's loan may not have called yet
  MonoTime orphans_until{};    // own: members of the failed root may not have rejoined yet
  // Own: a loan may go on in its own reign while this root has not numbered beyond `unused_number`.
  // It is one of the failed root's last epoch, or the one that this root has revoked.
  std::uint64_t unused_number = 0;
  std::uint64_t failed_epoch = 0;
  wire::LoanRef revoked = {};
  std::uint64_t merged_epoch = 0;  // own, ordered: the first after a merge with another order
  MonoTime predecessor_until{};
  MonoTime rival_told_until{};  // own: so long, reports of a lost rival are repeats
  PeerRef given_by;             // the predecessor, also after it has gone or the group has moved
  ReignEnd taken;               // where that peer had ended
  std::vector<ReignEnd> taken_before;  // the latest few, because copies may still be on their way
  PeerRef successor;                   // own: to whom it is being handed over
  ReignEnd given;    // what the latest successor has been sent; empty while that is still queued
  PeerRef given_to;  // not own: the successor that has confirmed it
  MonoTime given_until{};  // so long, searches of others are told about that
  struct Holder {
    PeerRef peer;
    std::uint64_t epoch = 0;
    std::uint64_t version = 0;
    CopyStatus status = CopyStatus::confirmed;
  };
  std::vector<Holder> holders;  // peers that have a state, and which
  // For ReplicaRepair.
  std::uint32_t placed_in = 0;   // the version of the ring in which all keepers had this state
  bool is_surplus = false;       // this node is no longer a holder, and has passed the state on
  MonoTime short_since = never;  // since then, a copy has been missing

  // A replica of a group that nobody has created may outlive the group.
  bool is_authoritative() const noexcept { return own || state.created || state.deleted(); }
};

// Some states as a hash that does not depend on their order, and a number.
struct ReplicaSet {
  std::uint64_t hash = 0;
  std::uint32_t count = 0;

  void add(const wire::GroupState& state) noexcept;
  friend bool operator==(const ReplicaSet&, const ReplicaSet&) = default;
};

class RootRegistry {
 public:
  using Map = IdMap<RootRecord>;

  RootRegistry(std::size_t states_max, Duration deletion_memory)
      : states_max_(states_max), deletion_memory_(deletion_memory) {}

  RootRecord* find(const Id& group);
  const RootRecord* find(const Id& group) const;
  Map& records() noexcept { return records_; }
  const Map& records() const noexcept { return records_; }

  // Keeps what is there and this one, merged. Nothing if there is no room for another
  // group.
  RootRecord* merge(const wire::GroupState& state, MonoTime now);
  // As others are told it.
  static wire::GroupState told(const RootRecord& record, MonoTime now);

  std::vector<Id> own_groups() const;

  void erase(const Id& group) { records_.erase(group); }

  // Replicas that no root has confirmed since then: nobody counts on this node
  // any more. And deleted groups whose time is up.
  std::vector<Id> expired(MonoTime untouched_since, MonoTime now) const;

  // --- As the root: what each holder has confirmed of the states as they are ---
  std::map<PeerRef, ReplicaSet> confirmed() const;
  // The holder has not got them, as it seems.
  void forget_holder(PeerRef holder);

  // --- As a holder: what it keeps for this root ---
  ReplicaSet replicas_of(PeerRef root) const;
  void touch_replicas(PeerRef root, MonoTime now);
  // Until the root sends them anew.
  void disown_replicas(PeerRef root);
  void root_gone(PeerRef root);

  static bool holds(const RootRecord& record, PeerRef peer,
                    CopyStatus status = CopyStatus::confirmed) noexcept;
  // Of the current version.
  static void set_status(RootRecord& record, PeerRef peer, CopyStatus status);
  static void confirm_sent(RootRecord& record, PeerRef peer);
  // Forgets what other peers hold, because their copies may expire.
  static void keep_only(RootRecord& record, const wire::Peers& holders);
  static void confirm(RootRecord& record, PeerRef peer, std::uint64_t epoch, std::uint64_t version);

 private:
  Map records_;
  std::size_t states_max_;
  Duration deletion_memory_;
};

// Whether `a` wins against `b`. Of two names with equal numbers, the smaller.
bool supersedes(const wire::GroupState& a, const wire::GroupState& b);

// Whether they differ at most in their epoch and version.
bool same_definition(const wire::GroupState& a, const wire::GroupState& b);

// Whether merging `other` into `state` would change it.
bool adds_to(const wire::GroupState& state, const wire::GroupState& other);

// The larger; but of two modes the stricter, of two access lists see access.hpp, and
// created if either was: of the same group in the same life.
wire::GroupState merged(const wire::GroupState& a, const wire::GroupState& b);

// What of two states, of roots that both served, is not in what they became, in words for
// people; empty if nothing is lost.
std::string lost_between(const wire::GroupState& a, const wire::GroupState& b,
                         const wire::GroupState& kept);

}  // namespace canopy::scribe
