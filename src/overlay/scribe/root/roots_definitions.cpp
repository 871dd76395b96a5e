// The part of Roots that compares states with this node's records of created names.
//
// Only a few peers hold a group's definition, so a search may end without it. But every peer has a
// short record of each created name (common/name_memory.hpp), which is not a RootRecord. It keeps
// the name from being founded as an open, best-effort group: its callers wait and fail instead.
#include <algorithm>

#include "overlay/scribe/root/roots.hpp"
#include "overlay/scribe/tree/tree.hpp"

namespace canopy::scribe {

namespace {

const wire::GroupName* name_in(const wire::RoutedBody& body) {
  if (const auto* publish = get_if<wire::Publish>(&body)) return &publish->name;
  if (const auto* create = get_if<wire::GroupCreate>(&body)) return &create->state.name;
  if (const auto* change = get_if<wire::GroupChange>(&body)) return &change->name;
  return nullptr;
}

}  // namespace

// The state that this node would serve if the search ended now. Its name is empty if unknown.
wire::GroupState Roots::state_found(const Id& id, const Search& search) const {
  const RootRecord* record = registry_.find(id);
  const Group* group = table_.find(id);
  wire::GroupState state{.group = id};
  if (record || search.best) {
    state = record ? record->state : *search.best;
    if (record && search.best) state = merged(state, *search.best);
    if (group && *group->name() == state.name) learn_from_tree(state, *group);
  } else if (group) {
    state = state_from_tree(*group, id);
    // A tree does not know its generation, but it cannot be later than the name's record.
    if (state.created) state.generation = core_.events.history_of(state).generation;
  } else {
    for (const wire::RoutedBody& body : search.held)
      if (const wire::GroupName* name = name_in(body)) state.name = *name;
  }
  return state;
}

// Keeps a search from ending with this node as the root, if the name's record or the lack of a
// majority forbids that. Returns whether it has prolonged the search or given it up.
bool Roots::withhold_service(const Id& id) {
  if (const Group* group = table_.find(id); group && group->serves_as_root()) return false;
  const Search& search = search_.at(id);
  const RootRecord* record = registry_.find(id);
  if (record && is_obsolete(record->state)) eviction_.forget(id);
  if (search.best && is_obsolete(*search.best)) search_.forget_answers(id);
  wire::GroupState state = state_found(id, search);
  if (table_.find(id) && is_obsolete(state)) {
    tree_.fail(id, wire::JoinRefusal::no_such_group);
    state = state_found(id, search);
  }
  if (state.name.name.empty() || !is_user_group(state.name)) return false;
  const bool has_found_definition = search.best && is_persistent(*search.best);
  if (!has_found_definition && !core_.events.knows_created_names()) {
    search_.prolong(id);
    return true;
  }
  const Validity validity = core_.events.validity_of(state);
  if (validity == Validity::valid) return await_majority(id, state);
  ++core_.counters.definitions_missing;
  const bool may_create = validity == Validity::incomplete && majority_.is_ring_whole();
  // A creation must not build on a copy that is known to be out of date.
  const auto creates = [](const wire::RoutedBody& body) {
    return holds_alternative<wire::GroupCreate>(body);
  };
  if (may_create && std::ranges::any_of(search.held, creates)) eviction_.forget(id);
  give_up_search(id, core_.config.heartbeat_interval,
                 may_create ? Service::needs_creation : Service::needs_definition);
  return true;
}

// Returns whether this is an ordered group that must not start an order yet. Its search is then
// prolonged, or given up if this node is known to be in a minority.
bool Roots::await_majority(const Id& id, const wire::GroupState& state) {
  if (!is_user_ordered(state) || state.deleted()) return false;
  const bool has_majority = majority_.is_confirmed();
  if (has_majority) return false;
  if (majority_.is_lost()) {
    give_up_search(id, core_.config.heartbeat_interval, Service::needs_majority);
  } else {
    search_.prolong(id);
  }
  return true;
}

// Compares the state with the name's record, and corrects whichever is behind. Returns false if the
// RootRecord has been erased.
bool Roots::review_definition(const Id& id, RootRecord& record) {
  if (!record.is_own() && !is_persistent(record.state)) return true;
  const Validity validity = core_.events.validity_of(record.state);
  if (validity == Validity::obsolete) {
    if (record.is_own()) {
      // This node has missed the deletion, so it cannot tell its members where the messages ended.
      ++record.state.life;
      table_.find(id)->step_down();
      withdraw_deleted(id, record);
    }
    eviction_.forget(id);
    return false;
  }
  const bool is_serving = record.role() == RootRole::root && !record.successor;
  if (is_serving && validity == Validity::incomplete) {
    // A root that is behind the name's record replaces it only if no peer can have the later
    // definition, and if its own is as strict.
    const NameHistory history = core_.events.history_of(record.state);
    const bool is_as_strict = record.state.created && record.state.mode >= history.mode &&
                              (is_restricted(record.state.access) || !history.restricted);
    if (!is_as_strict || !majority_.is_ring_whole()) {
      // While rings merge, the later definition is probably on its way.
      if (!search_.rings_are_merging()) resign(id, record);
      return true;
    }
  }
  if (is_serving && record.state.created) {
    const bool has_changed = assign_generation(record.state);
    if (has_changed) access_changed(id, record);
  }
  if (core_.events.is_recorded(record.state)) return true;
  // If the name's record were ahead of the holders, a failure of this root would close the name.
  // But one holder that cannot confirm, as with a full disk, must not leave the name unprotected.
  const bool has_copy = std::ranges::any_of(record.holders, [&](const RootRecord::Holder& holder) {
    return RootRegistry::holds(record, holder.peer);
  });
  if (record.state.deleted() || (is_serving && (has_copy || keeping_.is_kept(id, record))))
    core_.events.record(record.state, nullptr);
  return true;
}

// The state stays as a replica, and the members wait for a root that has the later definition.
void Roots::resign(const Id& id, RootRecord& record) {
  Group& group = *table_.find(id);
  record.change_role(RoleEvent::service_stopped);
  record.offer_pending = true;
  ordering_.resign(group);
  group.step_down();
  tree_.look_for_parent(id, core_.config.heartbeat_interval);
  tree_.prune(id);
}

// A definition lacks a generation if it comes from a tree, or was stored without one.
bool Roots::assign_generation(wire::GroupState& state) const {
  if (state.generation != 0) return false;
  const NameHistory history = core_.events.history_of(state);
  state.generation = history.exists() ? history.generation : history.next_generation;
  return state.generation != 0;
}

// A gateway cannot tell a restored log from one whose deletion it has missed. The tombstone stays
// until the gateway has removed the log. If none is left, the log's group exists again, unless the
// name has been created anew.
void Roots::adopt_from_gateway(wire::GroupState state) {
  const RootRecord* known = registry_.find(state.group);
  const bool may_return =
      known ? !known->state.is_created_without_log() : majority_.is_ring_whole();
  if (may_return && !state.deleted() && is_obsolete(state)) state.generation = 0;
  adopt(state);
}

bool Roots::is_outdated(const Id& id) const {
  const RootRecord* record = registry_.find(id);
  return record && record->is_own() && core_.events.validity_of(record->state) != Validity::valid;
}

bool Roots::must_wait(const Id& id) {
  const wire::GroupState& state = registry_.find(id)->state;
  if (!is_user_group(state.name)) return false;
  // The larger side may be trying to revoke a right.
  if (is_restricted(state.access) && core_.events.ring_standing().is_minority()) return true;
  return (is_user_ordered(state) && majority_.is_lost()) ||
         core_.events.validity_of(state) != Validity::valid;
}

}  // namespace canopy::scribe
