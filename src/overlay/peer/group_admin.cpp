#include "overlay/peer/group_admin.hpp"

#include <algorithm>
#include <set>
#include <utility>

#include <canopy/error.hpp>
#include <canopy/pattern.hpp>

#include "base/error_cause.hpp"
#include "overlay/durable/bridge_progress.hpp"
#include "overlay/durable/calls.hpp"
#include "overlay/peer/common/values.hpp"
#include "overlay/peer/log_trimming.hpp"

namespace canopy::node {
namespace {

errc check_subjects(const CreateOptions& options) {
  if (!options.subjects.empty() && options.mode != GroupMode::durable) return errc::unsupported;
  if (options.subjects.size() > wire::subjects_max) return errc::limit;
  for (const std::string& pattern : options.subjects)
    if (!pattern_error(pattern).empty()) return errc::bad_name;
  return {};
}

Buffer encode_subjects(const CreateOptions& options) {
  if (options.subjects.empty()) return {};
  durable::Subjects subjects;
  for (const std::string& pattern : std::set(options.subjects.begin(), options.subjects.end()))
    subjects.add_patterns(pattern);
  if (const scribe::TokenKey key = token_key(options.token))
    subjects.mutable_token_key()->assign(key->public_key().begin(), key->public_key().end());
  return durable::to_buffer(subjects);
}

bool grants_the_same(const Grant& a, const Grant& b) {
  if (a.everybody || b.everybody) return a.everybody == b.everybody;
  return std::ranges::is_permutation(a.peers, b.peers) &&
         std::ranges::is_permutation(a.tokens, b.tokens);
}

// Any manager satisfies a caller who has named none.
bool has_access_list(const wire::GroupState& group, const AccessList& wished) {
  const AccessList list = group.access ? to_access_list(*group.access) : AccessList{{}, {}, {}};
  return grants_the_same(list.publish, wished.publish) && grants_the_same(list.join, wished.join) &&
         (wished.manage == AccessList().manage || grants_the_same(list.manage, wished.manage));
}

}  // namespace

void GroupAdmin::add_default_manager(const Key& peer) {
  if (default_managers_.size() < 3 && std::ranges::count(default_managers_, peer) == 0)
    default_managers_.push_back(peer);
}

void GroupAdmin::create(const GroupName& group, GroupMode mode,
                        const std::shared_ptr<Promise<>>& done) {
  const wire::GroupName name = node_.full_name(group);
  if (node_.refuse(done, &name) || !done->commit()) return;
  create_group(name, {.mode = mode}, nullptr,
               [done](boost::system::error_code error, const scribe::CreateOutcome&) {
                 done->complete(error);
               });
  node_.after_input();
}

void GroupAdmin::create(const GroupName& group, const CreateOptions& options,
                        const std::shared_ptr<Promise<CreateResult>>& done) {
  const wire::GroupName name = node_.full_name(group);
  if (node_.refuse(done, &name) || !done->commit()) return;
  AccessList access = options.access;
  if (access.manage == Grant{.everybody = false}) {
    access.manage.peers.push_back(node_.info(node_.peer.pastry().self()).id);
    for (const Key& peer : default_managers_)
      if (wire::grants_of(*to_wire(access)) < wire::grants_max) access.manage.peers.push_back(peer);
  }
  if (const errc error = check_subjects(options); error != errc{}) return done->fail(error);
  if (!options.subjects.empty() && !interest_.is_table_usable())
    return done->fail(explained(errc::limit, ErrorCause::table_full, "the interest table is full"));
  const OnCreated complete = [this, name, options, done](boost::system::error_code error,
                                                         CreateResult result) {
    if (!error && result.existed) return compare_settings(name, options, result, done);
    if (!error && options.mode == GroupMode::durable) result.retention = options.retention;
    done->complete(error, result);
  };
  const auto finish = [this, name, subjects = encode_subjects(options), complete](
                          boost::system::error_code error, const scribe::CreateOutcome& outcome) {
    const CreateResult result{outcome.existed, static_cast<GroupMode>(outcome.mode)};
    if (error || subjects.empty()) return complete(error, result);
    confirm_subjects(name, subjects, result, complete);
  };
  create_group(name, options, to_wire(access), finish);
  node_.after_input();
}

// The group may have existed without these subjects.
void GroupAdmin::confirm_subjects(const wire::GroupName& name, const Buffer& subjects,
                                  CreateResult result, const OnCreated& done) {
  node_.scribe().look(
      name, [=, this](boost::system::error_code error, const wire::GroupState& state) mutable {
        result.subjects_differ = !error && state.subjects != subjects;
        if (error || result.subjects_differ) return done(error, result);
        interest_.introduce_log(name, subjects, [=] { done({}, result); });
      });
  node_.after_input();
}

// The create has succeeded already, so a setting that cannot be read only counts as different.
void GroupAdmin::compare_settings(const wire::GroupName& name, const CreateOptions& options,
                                  const CreateResult& created,
                                  const std::shared_ptr<Promise<CreateResult>>& done) {
  node_.scribe().look(name, [=, this](boost::system::error_code error,
                                      const wire::GroupState& group) {
    CreateResult result = created;
    result.access_differs = error || !has_access_list(group, options.access);
    result.flow_differs = error || group.ignore_subscribers != (options.flow == FlowPolicy::drop);
    if (options.mode != GroupMode::durable) return done->complete({}, result);
    const auto compare = [=](const durable::Answer& answer) mutable {
      if (answer.error() == 0) result.retention = retention_of(answer.head());
      result.retention_differs = result.retention != options.retention;
      done->complete({}, result);
    };
    logs_.call(durable::make_call(durable::Call::GET_RETENTION, name), compare);
  });
  node_.after_input();
}

scribe::StateCompletion GroupAdmin::tells(
    const std::shared_ptr<Promise<GroupDefinition>>& done) const {
  return [done](boost::system::error_code error, const wire::GroupState& state) {
    GroupDefinition group;
    group.name = to_group_name(state.name);
    group.id = to_key(state.group);
    group.mode = static_cast<GroupMode>(state.mode);
    group.created = state.created;
    if (state.created && is_valid_name(state.created_by)) group.created_by = state.created_by;
    if (state.access) {
      group.access = to_access_list(*state.access);
      group.access_version = state.access->mark;
    }
    done->complete(error, std::move(group));
  };
}

void GroupAdmin::access(const GroupName& group,
                        const std::shared_ptr<Promise<GroupDefinition>>& done) {
  const wire::GroupName name = node_.full_name(group);
  if (node_.refuse(done, &name)) return;
  node_.scribe().look(name, tells(done));
  node_.after_input();
}

void GroupAdmin::restrictions(const GroupName& group,
                              const std::shared_ptr<Promise<GroupDefinition>>& done) {
  if (node_.scribe().holds_loan(scribe::group_id(node_.full_name(group), Id::bits)))
    return done->complete({}, GroupDefinition{});
  const wire::GroupName name = node_.full_name(group);
  if (node_.refuse(done, &name)) return;
  // A publish waits for this answer, and a pause of this process may have used up the time for it.
  node_.scribe().look(name, [this, name, done](auto error, const wire::GroupState& state) {
    if (error == errc::timed_out) return node_.scribe().look(name, tells(done));
    tells(done)(error, state);
  });
  node_.after_input();
}

void GroupAdmin::set_access(const GroupName& group, std::uint64_t version, const AccessList& access,
                            const std::string& secret,
                            const std::shared_ptr<Promise<GroupDefinition>>& done) {
  const wire::GroupName name = node_.full_name(group);
  if (node_.refuse(done, &name) || !done->commit()) return;
  if (offline_.is_offline()) return done->fail(errc::unreachable);
  node_.scribe().set_access(name, version, to_wire(access), token_key(secret),
                            after_rematching(name, to_wire(access), after_storing(tells(done))));
  node_.after_input();
}

void GroupAdmin::delete_group(const GroupName& group, const std::string& secret,
                              const std::shared_ptr<Promise<>>& done) {
  const wire::GroupName name = node_.full_name(group);
  if (node_.refuse(done, &name)) return;
  if (offline_.is_offline()) return done->fail(errc::unreachable);
  const auto remove = [this, name, secret, done](const wire::GroupState& before,
                                                 boost::system::error_code obstacle) {
    if (obstacle) return done->complete(obstacle);
    if (node_.refuse(done, &name) || !done->commit()) return;
    const auto finish = after_storing([done](auto error, const auto&) { done->complete(error); });
    node_.scribe().remove(name, token_key(secret),
                          [before, finish](auto error, const auto&) { finish(error, before); });
  };
  node_.scribe().look(name, [this, remove, secret](auto error, const wire::GroupState& state) {
    if (error == errc::no_such_group) return remove(state, {});  // which gives the cause
    if (error || state.mode != wire::GroupMode::durable) return remove(state, error);
    const wire::ProofRef proof =
        node_.scribe().access_control().prove(state.group, wire::Right::manage, token_key(secret));
    durable::await_bridges(logs_, state, proof, std::bind_front(remove, state));
  });
  node_.after_input();
}

void GroupAdmin::create_group(const wire::GroupName& name, const CreateOptions& options,
                              const wire::AccessRef& access, const scribe::CreateCompletion& done) {
  const auto define = [=, this](scribe::LogDefinition log,
                                const scribe::CreateCompletion& defined) {
    log.subjects = encode_subjects(options);
    log.created_by = node_.options.name;
    if (log.first_store != 0)
      log.created_ms = static_cast<std::uint64_t>(node_.host.wall_now().time_since_epoch().count());
    // async_create(group, {}, token) passes the mode 0.
    const GroupMode mode = std::max(options.mode, GroupMode::best_effort);
    node_.scribe().create(name, static_cast<wire::GroupMode>(mode), access,
                          token_key(options.token), after_rematching(name, access, defined),
                          options.flow == FlowPolicy::drop, log);
  };
  if (offline_.is_offline()) return done(errc::unreachable, {});
  if (options.mode > GroupMode::durable) return done(errc::unsupported, {});
  if (options.mode != GroupMode::durable) return define({}, done);
  if (options.retention.age.count() < 0) return done(errc::limit, {});
  durable::Call call = durable::make_call(durable::Call::CREATE, name);
  call.set_age_ms_max(static_cast<std::uint64_t>(options.retention.age.count()));
  call.set_bytes_max(options.retention.bytes);
  logs_.create(std::move(call), define, done);
}

scribe::StateCompletion GroupAdmin::after_storing(const scribe::StateCompletion& done) {
  return [this, done](boost::system::error_code error, const wire::GroupState& state) {
    if (!error && offline_.is_offline()) error = errc::unconfirmed;
    if (error || state.mode != wire::GroupMode::durable) return done(error, state);
    logs_.definition_changed(state.name, [=] { done(error, state); });
  };
}

}  // namespace canopy::node
