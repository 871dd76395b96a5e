// Enforces the right to join, for this node and for its children. Not thread-safe.
//
// Only members need the right. Forwarders and roots do not, and they can read what they forward
// unless the publisher encrypts it. A child receives no payload until it is admitted
// (Group::may_get). A node learns the access list from its parent, with the JoinAck and after each
// change; heartbeats detect a mismatch. After a change, children restate their role (AccessClaim).
// A member that has lost the right leaves by itself, and a child that does not answer is denied.
#pragma once

#include <functional>

#include "overlay/scribe/state/group_table.hpp"

namespace canopy::scribe {

class TreeAccess {
 public:
  // The owner removes a child that was denied.
  using LoseChild = std::function<void(Group& group, const Id& id, PeerRef peer)>;

  TreeAccess(Environment& core, GroupTable& table, LoseChild lose_child)
      : core_(core), table_(table), lose_child_(std::move(lose_child)) {}

  // --- This node ---
  // `entries` is the load of the parent that this node is moving away from (load_rule.hpp).
  wire::GroupJoin make_join(const Group& group, const Id& id, std::uint32_t nonce,
                            std::uint32_t entries = 0) const;
  bool may_be_member(const Group& group, const Id& id) const;
  bool may_be_member(const Group& group, const Id& id, const wire::ProofRef& proof) const;
  // Tells the parent whether this node is a member or only forwards, if joining is restricted.
  void send_claim(const Group& group, const Id& id);

  // --- Its children ---
  // Whether the peer is already a child in Config::child_entries_max other groups.
  bool has_too_many_entries(const Group& group, PeerRef child) const;
  // Keeps the role and the proof from a JOIN, until admit() checks them.
  void note_claim(Group& group, Child& child, const wire::GroupJoin& join) const;
  // The access list has changed, so children that it does not admit outright must claim again.
  void doubt_children(Group& group, const Id& id);
  // Returns false if it has denied and removed the child.
  bool admit(Group& group, const Id& id, PeerRef peer);
  // These return true if the group may have lost children, so that the caller has to prune it.
  bool on_claim(PeerRef from, const wire::AccessClaim& claim);
  bool deny_silent_children(const Id& id);

  // Returns the groups whose children have run out of time to answer a new access list.
  std::vector<Id> take_due() { return claim_checks_.take_due(core_.now()); }
  void forget(const Id& id) { claim_checks_.cancel(id); }
  MonoTime next_deadline() const { return claim_checks_.next(); }

 private:
  bool may_be_child(Group& group, const Id& id, const Child& child, const wire::ProofRef& proof);
  void deny(Group& group, const Id& id, PeerRef peer);

  Environment& core_;
  GroupTable& table_;
  LoseChild lose_child_;
  DeadlineSet<Id> claim_checks_;
};

}  // namespace canopy::scribe
