#include "overlay/scribe/root/root_registry.hpp"

#include <algorithm>
#include <tuple>

#include "base/find.hpp"
#include "base/mix.hpp"
#include "overlay/scribe/common/access.hpp"

namespace canopy::scribe {

namespace {

// Whether `later` was created after the deletion of `earlier`. Their lives do not show that if the
// tombstone between them had expired, or was on the other side of a cut.
bool is_later_generation(const wire::GroupState& later, const wire::GroupState& earlier) {
  // A durable group with a new generation may be the deleted one, offered again by its gateway.
  const bool has_ended = earlier.generation <= later.deleted_generation ||
                         (earlier.deleted() && later.is_created_without_log());
  return has_ended && earlier.generation != 0 && earlier.generation < later.generation;
}

}  // namespace

void ReplicaSet::add(const wire::GroupState& state) noexcept {
  const std::uint64_t version = state.version ^ mark_of(state.access);
  hash += mix64(state.group.high64() ^ mix64(state.epoch ^ mix64(version)));
  ++count;
}

RootRecord* RootRegistry::find(const Id& group) { return find_mapped(records_, group); }

const RootRecord* RootRegistry::find(const Id& group) const { return find_mapped(records_, group); }

RootRecord* RootRegistry::merge(const wire::GroupState& state, MonoTime now) {
  RootRecord* record = find(state.group);
  const bool is_latest =
      !record || record->listed_since == never || !supersedes(record->state, state);
  if (!record) {
    if (records_.size() >= states_max_) return nullptr;
    record = &records_[state.group];
    record->state = state;
  } else {
    record->state = merged(record->state, state);
  }
  record->state.closed = {};  // said of a handover, not of the group
  record->state.awaits_claims = false;
  record->state.served_ms = 0;
  if (is_latest && state.listed_ms != 0)
    record->listed_since = now - std::chrono::milliseconds(state.listed_ms);
  if (!state.ended.empty() && record->state.ended == state.ended)
    record->ended_at = now - std::chrono::milliseconds(state.ended_age_ms);
  if (state.gap_age_ms != 0)
    record->gap_at = std::max(record->gap_at, now - std::chrono::milliseconds(state.gap_age_ms));
  record->touched = now;
  record->placed_in = 0;
  if (!record->state.deleted()) {
    record->forget_at = never;
  } else if (record->forget_at == never) {
    const Duration left = std::chrono::milliseconds(record->state.deleted_for_ms);
    record->forget_at = now + std::min(left, deletion_memory_);
  }
  record->state.deleted_for_ms = 0;
  return record;
}

wire::GroupState RootRegistry::told(const RootRecord& record, MonoTime now) {
  wire::GroupState state = record.state;
  state.last_number = 0;  // it belongs to one handover
  state.awaits_claims = now < record.claims_until;
  state.listed_ms = record.listed_since == never ? 0 : nonzero_age(record.listed_since, now);
  state.gap_age_ms = record.gap_at == MonoTime::min() ? 0 : nonzero_age(record.gap_at, now);
  state.ended_age_ms = state.ended.empty() ? 0 : nonzero_age(record.ended_at, now);
  if (state.deleted() && record.forget_at > now) {
    const auto left = std::chrono::ceil<std::chrono::milliseconds>(record.forget_at - now);
    state.deleted_for_ms = static_cast<std::uint32_t>(left.count());
  }
  return state;
}

std::vector<Id> RootRegistry::own_groups() const {
  std::vector<Id> ids;
  for (const auto& [id, record] : records_) {
    if (record.is_own()) ids.push_back(id);
  }
  return ids;
}

std::vector<Id> RootRegistry::expired(MonoTime untouched_since, MonoTime now) const {
  std::vector<Id> ids;
  for (const auto& [id, record] : records_) {
    if (record.is_own() || record.offer_pending || record.state.awaits_log_removal()) continue;
    const bool over =
        record.state.deleted() ? record.forget_at <= now : record.touched < untouched_since;
    if (over) ids.push_back(id);
  }
  return ids;
}

std::map<PeerRef, ReplicaSet> RootRegistry::confirmed() const {
  std::map<PeerRef, ReplicaSet> sets;
  for (const auto& [id, record] : records_) {
    if (!record.is_own()) continue;
    for (const RootRecord::Holder& holder : record.holders) {
      if (holds(record, holder.peer)) sets[holder.peer].add(record.state);
    }
  }
  return sets;
}

void RootRegistry::forget_holder(PeerRef holder) {
  for (auto& [id, record] : records_) {
    record.placed_in = 0;
    std::erase_if(record.holders, [holder](const auto& known) { return known.peer == holder; });
  }
}

ReplicaSet RootRegistry::replicas_of(PeerRef root) const {
  ReplicaSet set;
  for (const auto& [id, record] : records_) {
    if (!record.is_own() && record.root == root && !record.state.deleted()) set.add(record.state);
  }
  return set;
}

void RootRegistry::touch_replicas(PeerRef root, MonoTime now) {
  for (auto& [id, record] : records_) {
    if (record.is_own() || record.root != root) continue;
    record.touched = now;
    record.change_role(RoleEvent::root_heard);  // The root may have been given up wrongly.
  }
}

void RootRegistry::disown_replicas(PeerRef root) {
  for (auto& [id, record] : records_) {
    if (record.root == root) record.root = {};
  }
}

void RootRegistry::root_gone(PeerRef root) {
  for (auto& [id, record] : records_) {
    if (record.root == root) record.change_role(RoleEvent::root_failed);
    std::erase_if(record.holders, [root, rootless = record.is_rootless()](const auto& holder) {
      return holder.peer == root || (rootless && holder.status == CopyStatus::assumed);
    });
    if (record.predecessor == root) record.predecessor = {};
    if (record.given_to == root) record.given_to = {};
  }
}

bool RootRegistry::holds(const RootRecord& record, PeerRef peer, CopyStatus status) noexcept {
  return std::ranges::any_of(record.holders, [&](const RootRecord::Holder& holder) {
    return holder.peer == peer && holder.status == status && holder.epoch == record.state.epoch &&
           holder.version == record.state.version;
  });
}

void RootRegistry::confirm(RootRecord& record, PeerRef peer, std::uint64_t epoch,
                           std::uint64_t version) {
  const auto found = std::ranges::find(record.holders, peer, &RootRecord::Holder::peer);
  if (found == record.holders.end()) {
    record.holders.push_back({peer, epoch, version});
  } else {
    *found = {peer, epoch, version};
  }
}

void RootRegistry::set_status(RootRecord& record, PeerRef peer, CopyStatus status) {
  confirm(record, peer, record.state.epoch, record.state.version);
  find_by(record.holders, peer, &RootRecord::Holder::peer)->status = status;
}

void RootRegistry::confirm_sent(RootRecord& record, PeerRef peer) {
  RootRecord::Holder* holder = find_by(record.holders, peer, &RootRecord::Holder::peer);
  if (holder && holder->status == CopyStatus::sent) holder->status = CopyStatus::confirmed;
}

void RootRegistry::keep_only(RootRecord& record, const wire::Peers& holders) {
  std::erase_if(record.holders, [&](const RootRecord::Holder& holder) {
    return std::ranges::find(holders, holder.peer) == holders.end();
  });
}

bool same_definition(const wire::GroupState& a, const wire::GroupState& b) {
  const auto fields = [](const wire::GroupState& of) {
    return std::tie(of.name, of.life, of.mode, of.created, of.ignore_subscribers, of.first_store,
                    of.subjects, of.log_removed);
  };
  return fields(a) == fields(b) && mark_of(a.access) == mark_of(b.access);
}

bool adds_to(const wire::GroupState& state, const wire::GroupState& other) {
  const wire::GroupState both = merged(state, other);
  return supersedes(both, state) || !same_definition(both, state);
}

bool supersedes(const wire::GroupState& a, const wire::GroupState& b) {
  if (is_later_generation(a, b)) return true;
  if (is_later_generation(b, a)) return false;
  const auto number = [](const wire::GroupState& state) {
    return std::tie(state.life, state.epoch, state.version);
  };
  if (number(a) != number(b)) return number(a) > number(b);
  return std::tie(a.name.name, a.name.creator) < std::tie(b.name.name, b.name.creator);
}

wire::GroupState merged(const wire::GroupState& a, const wire::GroupState& b) {
  wire::GroupState state = supersedes(b, a) ? b : a;
  if (a.name != b.name) return state;
  state.epoch = std::max(a.epoch, b.epoch);
  const bool differ_in_generation = is_later_generation(a, b) || is_later_generation(b, a);
  // If a later generation has begun to count its lives anew, the removal is not one of its logs.
  const wire::LogRemoval removal = std::max(a.log_removed, b.log_removed);
  if (!differ_in_generation || removal.life < state.life) state.log_removed = removal;
  // A state from the disk has no list of publishers.
  if (state.listed_ms == 0 && state.publishers.empty()) {
    const wire::GroupState& listing = a.listed_ms != 0 ? a : b;
    state.publishers = listing.publishers;
    state.listed_ms = listing.listed_ms;
    state.gap_age_ms = listing.gap_age_ms;
    state.ended = listing.ended;
    state.ended_age_ms = listing.ended_age_ms;
  }
  if (differ_in_generation) return state;
  // A deletion ends every generation that it has met.
  if (a.life == b.life || state.deleted()) {
    state.generation = std::max(a.generation, b.generation);
    state.deleted_generation = std::max(a.deleted_generation, b.deleted_generation);
  }
  if (a.life != b.life) return state;
  state.mode = std::max(a.mode, b.mode);
  state.created = a.created || b.created;
  state.ignore_subscribers = a.ignore_subscribers || b.ignore_subscribers;
  // Of two logs, the older one keeps the name (overlay/durable/rivals.hpp).
  const auto log_rank = [](const wire::GroupState& of) {
    return std::tuple(of.first_store != 0, ~of.log_created_ms, of.first_store,
                      std::string_view(of.first_gateway));
  };
  const wire::GroupState& older = log_rank(a) < log_rank(b) ? b : a;
  state.first_store = older.first_store;
  state.first_gateway = older.first_gateway;
  state.log_created_ms = older.log_created_ms;
  state.subjects = a.subjects.view() < b.subjects.view() ? b.subjects : a.subjects;
  if (a.first_store != b.first_store && !older.subjects.empty()) state.subjects = older.subjects;
  if (a.requests.size() != b.requests.size())
    state.requests = (a.requests.size() > b.requests.size() ? a : b).requests;
  state.created_by = std::max(a.created_by, b.created_by);
  state.access = merged(a.access, b.access);
  return state;
}

std::string lost_between(const wire::GroupState& a, const wire::GroupState& b,
                         const wire::GroupState& kept) {
  if (a.name != b.name) return "another group with the same id";
  if (a.life != b.life) return "the group's state from before its deletion";
  std::string lost;
  if (a.mode != b.mode) lost = "the best-effort mode";
  if (!a.subjects.empty() && !b.subjects.empty() && a.subjects != b.subjects)
    lost = "the subjects of one of its two definitions";
  const std::uint64_t mark = mark_of(kept.access);
  if (mark != mark_of(a.access) && mark != mark_of(b.access)) {
    lost += lost.empty() ? "" : ", ";
    lost += "rights that only one of the two access lists granted";
  }
  return lost;
}

}  // namespace canopy::scribe
