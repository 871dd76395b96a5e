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
  // Removes a child that was denied.
  using LoseChild = std::function<void(Group& group, const Id& id, PeerRef peer)>;

  TreeAccess(Environment& core, GroupTable& table, LoseChild lose_child)
      : core_(core), table_(table), lose_child_(std::move(lose_child)) {}

  wire::GroupJoin make_join(const Group& group, const Id& id, std::uint32_t nonce,
                            std::uint32_t entries = 0) const;
  bool may_be_member(const Group& group, const Id& id) const;
  bool may_be_member(const Group& group, const Id& id, const wire::ProofRef& proof) const;
  void send_claim(const Group& group, const Id& id);
  bool has_too_many_entries(const Group& group, PeerRef child) const;
  void note_claim(Group& group, Child& child, const wire::GroupJoin& join) const;
  void doubt_children(Group& group, const Id& id);
  bool admit(Group& group, const Id& id, PeerRef peer);  // false if it denied the child
  // These return true if the group may have lost children, so that the caller has to prune it.
  bool on_claim(PeerRef from, const wire::AccessClaim& claim);
  bool deny_silent_children(const Id& id);

  // The groups whose children have run out of time to answer a new access list.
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
