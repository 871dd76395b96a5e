#include "overlay/scribe/tree/tree_access.hpp"

#include <utility>

#include "overlay/scribe/common/planted_bug.hpp"

namespace canopy::scribe {

namespace {

constexpr int claim_heartbeats = 2;  // within which children answer a new list

wire::Claim claim_of(const Group& group) {
  return group.is_member() ? wire::Claim::member : wire::Claim::carries;
}

wire::Claim claim_of(const Child& child) { return static_cast<wire::Claim>(child.claim); }

}  // namespace

// --- What this node asks for ---

wire::GroupJoin TreeAccess::make_join(const Group& group, const Id& id, std::uint32_t nonce,
                                      std::uint32_t entries) const {
  return {id,
          *group.name(),
          core_.self,
          nonce,
          entries,
          group.position(),
          false,
          claim_of(group),
          group.proof(),
          table_.last.newest(id)};
}

bool TreeAccess::may_be_member(const Group& group, const Id& id) const {
  return may_be_member(group, id, group.proof());
}

bool TreeAccess::may_be_member(const Group& group, const Id& id,
                               const wire::ProofRef& proof) const {
  if (planted_bug == PlantedBug::right_not_checked) return true;
  return core_.access.allows(group.list(), wire::Right::join, id, core_.self, proof);
}

// The parent asks again when the list changes; until then it does not matter.
void TreeAccess::send_claim(const Group& group, const Id& id) {
  if (!group.parent() || !restricts_joining(group.list())) return;
  core_.send(group.parent(),
             wire::AccessClaim{id, claim_of(group), mark_of(group.list()), group.proof()});
}

// --- Children ---

bool TreeAccess::has_too_many_entries(const Group& group, PeerRef child) const {
  const std::uint32_t most = core_.config.child_entries_max;
  return most != 0 && !group.children.contains(child) &&
         table_.neighbors.children_entries_of(child) >= most;
}

void TreeAccess::note_claim(Group& group, Child& child, const wire::GroupJoin& join) const {
  if (child.nonce != join.nonce) return;  // an older JOIN, come late
  child.claim = static_cast<std::uint32_t>(join.claim);
  child.cleared = 0;
  if (join.proof) {
    group.ensure_access().proofs[join.child] = join.proof;
  } else if (group.access) {
    group.access->proofs.erase(join.child);
  }
}

bool TreeAccess::may_be_child(Group& group, const Id& id, const Child& child,
                              const wire::ProofRef& proof) {
  const wire::AccessRef list = group.list();
  if (!restricts_joining(list) || claim_of(child) == wire::Claim::carries) return true;
  if (planted_bug == PlantedBug::right_not_checked) return true;
  return claim_of(child) == wire::Claim::member &&
         core_.access.allows(list, wire::Right::join, id, child.peer, proof);
}

// A child that asks, in a tree whose list is known.
bool TreeAccess::admit(Group& group, const Id& id, PeerRef peer) {
  Child& child = *group.children.find(peer);
  wire::ProofRef proof;
  if (group.access) {
    if (auto kept = group.access->proofs.extract(peer)) proof = std::move(kept.mapped());
  }
  // An older JOIN that comes late, again, says nothing of one that was admitted.
  if (!child.cleared && !may_be_child(group, id, child, proof)) {
    deny(group, id, peer);
    return false;
  }
  child.cleared = 1;
  return true;
}

void TreeAccess::deny(Group& group, const Id& id, PeerRef peer) {
  ++core_.counters.joins_denied;
  const Child& child = *group.children.find(peer);
  core_.send(peer, wire::JoinRefused{id, child.nonce, wire::JoinRefusal::denied});
  lose_child_(group, id, peer);
}

// Who carries, or has the right by its id, need not answer.
void TreeAccess::doubt_children(Group& group, const Id& id) {
  claim_checks_.cancel(id);
  if (!restricts_joining(group.list())) return;
  bool doubtful = false;
  for (const PeerRef peer : group.children.peers()) {
    Child& child = *group.children.find(peer);
    if (!child.acknowledged) continue;
    child.cleared = may_be_child(group, id, child, nullptr) ? 1 : 0;
    doubtful |= group.children.contains(peer) && !child.cleared;
  }
  if (!doubtful) return;
  core_.start_timer(
      claim_checks_, id,
      core_.now() + core_.operation_time(claim_heartbeats * core_.config.heartbeat_interval));
}

bool TreeAccess::on_claim(PeerRef from, const wire::AccessClaim& claim) {
  Group* group = table_.find(claim.group);
  Child* child = group ? group->children.find(from) : nullptr;
  if (!child || !child->acknowledged) return false;
  child->claim = static_cast<std::uint32_t>(claim.claim);
  if (may_be_child(*group, claim.group, *child, claim.proof)) {
    child->cleared = 1;
  } else if (claim.mark == mark_of(group->list())) {
    deny(*group, claim.group, from);
    return true;
  }
  return false;
}

bool TreeAccess::deny_silent_children(const Id& id) {
  Group* group = table_.find(id);
  if (!group || !group->in_tree()) return false;
  for (const PeerRef peer : group->children.peers()) {
    const Child& child = *group->children.find(peer);
    if (child.acknowledged && !child.cleared) deny(*group, id, peer);
  }
  return true;
}

}  // namespace canopy::scribe
