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
#include "overlay/scribe/root/root_record.hpp"
#include "overlay/wire/scribe_messages.hpp"

namespace canopy::scribe {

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
