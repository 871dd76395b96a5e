#include "overlay/scribe/root/root_administration.hpp"

#include <algorithm>
#include <utility>

#include <canopy/error.hpp>

#include "base/boot_mark.hpp"
#include "base/mix.hpp"
#include "overlay/scribe/common/access.hpp"

namespace canopy::scribe {

namespace {

// Creates and deletes have separate sequences of nonces.
template <class Request>
std::uint64_t request_mark(const Environment& core, const Request& request) {
  const PeerDescriptor& origin = core.env.peers()[request.origin];
  const std::uint64_t kind = std::is_same_v<Request, wire::GroupCreate> ? 1 : 0;
  return boot_mark(origin.id, origin.incarnation) ^ mix64(kind << 32 | request.nonce);
}

bool was_carried_out(const RootRecord* record, std::uint64_t request) {
  return record && std::ranges::count(record->state.requests, request) != 0;
}

void remember_request(wire::GroupState& state, std::uint64_t request) {
  if (state.requests.size() == wire::GroupState::requests_max)
    state.requests.erase(state.requests.begin());
  state.requests.push_back(request);
}

}  // namespace

RootAdministration::Created RootAdministration::create(const wire::GroupCreate& create) {
  const wire::GroupState& wished = create.state;
  const Id& id = wished.group;
  if (wished.access && grants_of(*wished.access) > wire::grants_max) return {errc::limit};
  RootRecord* record = states_.registry().find(id);
  const std::uint64_t request = request_mark(core_, create);
  if (was_carried_out(record, request)) return {{}, false, wished.mode};
  const bool there = record && !record->state.deleted();
  const Group* group = table_.find(id);
  if ((there && record->state.name != wished.name) ||
      (!there && group && *group->name() != wished.name)) {
    return {errc::name_conflict};
  }
  const bool existed = there && record->state.created;
  if (!existed && !core_.access.may_create(id, create.origin, create.proof)) {
    ++core_.counters.changes_denied;
    return {errc::denied};
  }
  // A definition that replaces a lost one must not make the group weaker by accident.
  const NameHistory history = existed ? NameHistory{} : core_.events.history_of(wished);
  const bool is_lost = history.exists() && !(record && record->state.deleted());
  if (is_lost && history.mode > wished.mode) return {errc::mode_conflict, true, history.mode};
  if (is_lost && history.restricted && !is_restricted(wished.access)) return {errc::denied};
  if (!history.has_room) return {errc::limit};
  const std::uint32_t deleted_generation =
      std::max(history.deleted_generation, record && !there ? record->state.generation : 0);
  const auto define = [&](wire::GroupState& state) {
    state.deleted_generation = deleted_generation;
    if (history.next_generation != 0)
      state.generation = std::max(history.next_generation, deleted_generation + 1);
    remember_request(state, request);
    state.created = true;
    state.ignore_subscribers = wished.ignore_subscribers;
    state.first_store = wished.first_store;
    state.first_gateway = wished.first_gateway;
    state.log_created_ms = wished.log_created_ms;
    state.subjects = wished.subjects;
    state.created_by = wished.created_by;
  };
  if (!there) {
    wire::GroupState state;
    state.group = id;
    state.name = wished.name;
    state.mode = wished.mode;
    if (record) state.requests = record->state.requests;
    define(state);
    state.access = new_list(nullptr, wished.access);
    if (record) {  // once more
      state.life = record->state.life + 1;
      state.epoch = record->state.epoch + 1;
    }
    roots_.found(std::move(state));
    return {known(id) ? boost::system::error_code{} : errc::limit, false, wished.mode};
  }
  if (record->state.mode != wished.mode) {
    if (const auto error = change_mode(*record, wished.mode)) {
      return {error, existed, record->state.mode};
    }
  }
  if (!existed) {
    define(record->state);
    if (wished.access) record->state.access = new_list(record->state.access, wished.access);
    roots_.access_changed(id, *record);
  }
  return {{}, existed, record->state.mode};
}

boost::system::error_code RootAdministration::set_access(const wire::GroupChange& change) {
  const RootRecord* known = states_.registry().find(change.group);
  const bool done = known && change.repeated && change.access &&
                    is_next(known->state.access, change.expected, *change.access);
  if (done) return {};
  if (const auto error = may_change(change)) return error;
  if (!change.access || grants_of(*change.access) > wire::grants_max) return errc::limit;
  RootRecord& record = *states_.registry().find(change.group);
  if (mark_of(record.state.access) != change.expected) return errc::conflict;
  record.state.access = new_list(record.state.access, change.access);
  roots_.access_changed(change.group, record);
  return {};
}

boost::system::error_code RootAdministration::remove(const wire::GroupChange& change) {
  const std::uint64_t request = request_mark(core_, change);
  if (was_carried_out(states_.registry().find(change.group), request)) return {};
  if (const auto error = may_change(change)) return error;
  ++core_.counters.groups_deleted;
  RootRecord& record = *states_.registry().find(change.group);
  remember_request(record.state, request);
  // The deletion ends all creations up to now, also those on the other side of a cut.
  record.state.generation =
      std::max(record.state.generation, core_.events.history_of(record.state).next_generation);
  ++record.state.life;
  ++record.state.version;
  record.state.created = false;
  // A tombstone with a list, which is then an open one, lets publishers go on using the name.
  const wire::AccessRef list = std::exchange(record.state.access, nullptr);
  if (!is_restricted(list))
    record.state.access = new_list(nullptr, std::make_shared<const wire::AccessList>());
  record.forget_at = core_.now() + core_.config.deletion_memory;
  states_.replicate(change.group, record);
  keeping_.note_change(change.group);
  roots_.withdraw_deleted(change.group, record);
  return {};
}

std::optional<wire::GroupState> RootAdministration::known(const Id& id) const {
  const RootRecord* record = states_.registry().find(id);
  if (!record || record->state.deleted()) return std::nullopt;
  return record->state;
}

boost::system::error_code RootAdministration::may_change(const wire::GroupChange& change) const {
  const boost::system::error_code error = refusal(change);
  if (error == errc::denied) ++core_.counters.changes_denied;
  return error;
}

boost::system::error_code RootAdministration::refusal(const wire::GroupChange& change) const {
  const RootRecord* record = states_.registry().find(change.group);
  if (!record || record->state.deleted() || !record->state.created) return errc::no_such_group;
  if (record->state.name != change.name) return errc::name_conflict;
  if (core_.access.allows(record->state.access, wire::Right::manage, change.group, change.origin,
                          change.proof)) {
    return {};
  }
  return errc::denied;
}

// Only of a group that nobody has created. Members stay if it is best-effort, as when a root learns
// of a definition that had been lost.
boost::system::error_code RootAdministration::change_mode(RootRecord& record,
                                                          wire::GroupMode mode) {
  const Id id = record.state.group;
  const Group* group = table_.find(id);
  if (record.state.created || !record.is_own() || !group) return errc::mode_conflict;
  const bool in_use = group->is_member() || !group->children.empty();
  if (in_use && record.state.mode != wire::GroupMode::best_effort) return errc::mode_conflict;
  record.state.mode = mode;
  if (!in_use) {
    roots_.begin_epoch(id, record);
  } else if (mode == wire::GroupMode::ordered && group->standing() == Standing::root) {
    roots_.renew_epoch(id);
  }
  return {};
}

// No mark is given twice, by whatever root.
wire::AccessRef RootAdministration::new_list(const wire::AccessRef& before,
                                             const wire::AccessRef& wished) {
  if (!wished) return before;
  const PeerDescriptor& self = core_.env.peers()[core_.self];
  const std::uint64_t number = ++last_mark_;
  return next_version(before, *wished,
                      mix64(self.id.high64() ^ mix64(self.incarnation ^ mix64(number))));
}

}  // namespace canopy::scribe
