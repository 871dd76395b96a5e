#include "overlay/peer/group_admin.hpp"

#include <algorithm>
#include <set>
#include <utility>

#include <fmt/format.h>

#include <canopy/error.hpp>
#include <canopy/pattern.hpp>

#include "base/error_cause.hpp"
#include "base/error_text.hpp"
#include "base/text_reader.hpp"
#include "overlay/durable/bridge_progress.hpp"
#include "overlay/durable/calls.hpp"
#include "overlay/peer/common/values.hpp"
#include "overlay/peer/log_trimming.hpp"

namespace canopy::node {
namespace {

bool fits(const AccessList& access) {
  const wire::AccessRef list = to_wire(access);
  return !list || wire::grants_of(*list) <= wire::grants_max;
}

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

bool restricts_use(const AccessList& list) {
  return !list.publish.everybody || !list.join.everybody;
}

// Returns null if a new group may have this name.
const char* problem_with_new_name(const std::string& name) {
  if (looks_like_pattern(name))
    return "a group's name cannot have the wildcard * or > as a segment, because its settings "
           "would apply to no other name. Create each group, or give a durable one --subjects";
  if (trim_blanks(name) != name) return "a group's name cannot begin or end with a space";
  return nullptr;
}

bool is_demanded(const CreateOptions& options, const char* setting, bool has_default) {
  return !has_default || std::ranges::count(options.own_settings, setting) != 0;
}

// Returns the first setting that the caller demands and the group lacks, with its remedy, or null.
const char* differing_setting(const CreateOptions& options, const wire::GroupState& group,
                              const std::optional<Retention>& limits) {
  const CreateOptions usual;
  const Retention& wanted = options.retention;
  if (is_demanded(options, "access", options.access == usual.access) &&
      !has_access_list(group, options.access))
    return "another access list: change that with `canopy access`";
  if (is_demanded(options, "flow", options.flow == usual.flow) &&
      group.ignore_subscribers != (options.flow == FlowPolicy::drop))
    return "another flow setting: delete the group, and create it again";
  if (!options.subjects.empty() && group.subjects != encode_subjects(options))
    return "other subjects, or was created with another token: create another group for them";
  if (limits && limits->age != wanted.age &&
      is_demanded(options, "max-age", wanted.age == usual.retention.age))
    return "another maximum age: change that with `canopy retention`";
  if (limits && limits->bytes != wanted.bytes &&
      is_demanded(options, "max-size", wanted.bytes == usual.retention.bytes))
    return "another maximum size: change that with `canopy retention`";
  if (limits && wanted.keep_last && !limits->keep_last)
    return "no table of last messages: add that with `canopy retention --keep-last`";
  return nullptr;
}

}  // namespace

void GroupAdmin::add_default_manager(const Key& peer) {
  if (default_managers_.size() < 3 && std::ranges::count(default_managers_, peer) == 0)
    default_managers_.push_back(peer);
}

// A peer that may have missed changes would report, and act on, rights that have been revoked.
template <class Done, class Task>
void GroupAdmin::when_current(const GroupName& group, const Done& done, Task task) {
  const wire::GroupName name = node_.full_name(group);
  if (node_.refuse(done, &name)) return;
  const auto run = [this, name, done, task](errc) {
    if (node_.refuse(done, &name)) return;
    if (!offline_.is_current()) return done->fail(OperationContext::closed_name_error());
    task(name);
    node_.after_input();
  };
  offline_.is_current() ? run({}) : offline_.hold(0, std::chrono::seconds(5), run);
}

void GroupAdmin::create(const GroupName& group, GroupMode mode,
                        const std::shared_ptr<Promise<>>& done) {
  when_current(group, done, [=, this](const wire::GroupName& name) {
    if (!done->commit()) return;
    begin_create(name, {.mode = mode}, nullptr,
                 [done](auto error, const auto&) { done->complete(error); });
  });
}

void GroupAdmin::create(const GroupName& group, const CreateOptions& options,
                        const std::shared_ptr<Promise<CreateResult>>& done) {
  when_current(group, done, [=, this](const wire::GroupName& name) {
    if (done->commit()) check_and_create(name, options, done);
  });
}

void GroupAdmin::check_and_create(const wire::GroupName& name, const CreateOptions& options,
                                  const std::shared_ptr<Promise<CreateResult>>& done) {
  AccessList access = options.access;
  if (access.manage == Grant{.everybody = false}) {
    access.manage.peers.push_back(node_.info(node_.peer.pastry().self()).id);
    for (const Key& peer : default_managers_)
      if (wire::grants_of(*to_wire(access)) < wire::grants_max) access.manage.peers.push_back(peer);
  }
  if (!fits(access)) return done->fail(explained(errc::limit, ErrorCause::too_many_entries));
  if (const errc error = check_subjects(options); error != errc{}) return done->fail(error);
  if (std::ranges::any_of(options.subjects, [](const std::string& pattern) {
        return ("." + pattern + ".").find(".#.") != std::string::npos;
      }))
    return done->fail(with_text(errc::bad_name, ErrorCause::none,
                                "# is no wildcard: use * for one segment, and > for the rest"));
  if (!options.subjects.empty() && !interest_.is_table_usable())
    return done->fail(explained(errc::limit, ErrorCause::table_full, "the interest table is full"));
  begin_create(name, options, to_wire(access),
               [done](auto error, const CreateResult& result) { done->complete(error, result); });
}

void GroupAdmin::begin_create(const wire::GroupName& name, const CreateOptions& options,
                              const wire::AccessRef& access, const OnCreated& done) {
  const interest::NameRecord* record = interest_.names().find(name);
  if (const char* problem = problem_with_new_name(name.name);
      problem && !(record && record->exists()))
    return done(with_text(errc::bad_name, ErrorCause::none, problem), {});
  const auto defined = [=, this](boost::system::error_code error,
                                 const scribe::CreateOutcome& outcome) {
    CreateResult result{outcome.existed, static_cast<GroupMode>(outcome.mode)};
    // A repeated create needs no holder that has failed since. Otherwise the census names it.
    if (error == errc::unconfirmed && !(result.existed && confirmer_.is_confirmed(name)))
      return confirmer_.confirm(name, [=](auto named) { done(named ? named : error, result); });
    if (error && error != errc::unconfirmed) return done(error, result);
    if (result.existed) return compare_settings(name, options, result, done);
    if (options.mode == GroupMode::durable) result.retention = options.retention;
    finish_create(name, options, result, done);
  };
  const auto define = [=, this](boost::system::error_code error) {
    if (error) return done(error, {});
    create_group(name, options, access, defined);
  };
  if (options.mode != GroupMode::durable && !restricts_use(options.access)) return define({});
  confirmer_.require_storage(name, options.mode, define);
}

void GroupAdmin::compare_settings(const wire::GroupName& name, const CreateOptions& options,
                                  const CreateResult& created, const OnCreated& done) {
  node_.scribe().look(
      name, [=, this](boost::system::error_code error, const wire::GroupState& group) {
        if (error) return done(error, created);
        const auto compare = [=, this](const CreateResult& result) {
          const char* setting = differing_setting(options, group, result.retention);
          if (!setting) return finish_create(name, options, result, done);
          done(with_text(errc::conflict, ErrorCause::none,
                         fmt::format("the group already exists with {}", setting)),
               result);
        };
        if (options.mode != GroupMode::durable) return compare(created);
        const auto with_limits = [=](const durable::Answer& answer) {
          const bool needs_limits =
              options.retention.keep_last ||
              is_demanded(options, "max-age", options.retention.age == Retention().age) ||
              is_demanded(options, "max-size", options.retention.bytes == Retention().bytes);
          if (answer.error() == 0)
            return compare({true, created.mode, retention_of(answer.head())});
          needs_limits ? done(durable::error_code_of(answer), created) : compare(created);
        };
        logs_.call(durable::make_call(durable::Call::GET_RETENTION, name), with_limits);
      });
  node_.after_input();
}

// An open, best-effort group works like a name that nobody has created, so nothing can bypass it.
void GroupAdmin::finish_create(const wire::GroupName& name, const CreateOptions& options,
                               const CreateResult& result, const OnCreated& done) {
  const auto confirm = [=, this] {
    const bool is_open = options.mode <= GroupMode::best_effort && !restricts_use(options.access);
    if (is_open || (result.existed && confirmer_.is_confirmed(name))) return done({}, result);
    const auto has_settings = [options](const wire::GroupState& group) {
      return group.mode >= static_cast<wire::GroupMode>(options.mode) &&
             !differing_setting(options, group, {});
    };
    confirm_change(name, has_settings,
                   [=](boost::system::error_code error) { done(error, result); });
  };
  if (options.subjects.empty()) return confirm();
  interest_.introduce_log(name, encode_subjects(options), confirm);
  node_.after_input();
}

scribe::StateCompletion GroupAdmin::tells(
    const std::shared_ptr<Promise<GroupDefinition>>& done) const {
  return [this, done](boost::system::error_code error, const wire::GroupState& state) {
    GroupDefinition group;
    group.name = to_group_name(state.name);
    group.id = to_key(state.group);
    group.mode = static_cast<GroupMode>(state.mode);
    group.created = state.created;
    group.unconfirmed = state.created && confirmer_.is_unconfirmed(state.name);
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
  when_current(group, done,
               [=, this](const wire::GroupName& name) { node_.scribe().look(name, tells(done)); });
}

void GroupAdmin::restrictions(const GroupName& group,
                              const std::shared_ptr<Promise<GroupDefinition>>& done) {
  if (node_.scribe().has_direct_path(scribe::group_id(node_.full_name(group), Id::bits)))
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
  when_current(group, done, [=, this](const wire::GroupName& name) {
    if (!done->commit()) return;
    if (!fits(access)) return done->fail(explained(errc::limit, ErrorCause::too_many_entries));
    if (offline_.is_offline()) return done->fail(errc::unreachable);
    const auto change = [=, this](boost::system::error_code error) {
      if (error) return done->complete(error, {});
      const scribe::StateCompletion finish =
          after_storing(after_confirming(name, Effect::sets_list, tells(done)));
      node_.scribe().set_access(name, version, to_wire(access), token_key(secret),
                                after_announcing(name, to_wire(access), finish));
    };
    restricts_use(access) ? confirmer_.require_storage(name, GroupMode::best_effort, change)
                          : change({});
  });
}

void GroupAdmin::delete_group(const GroupName& group, const std::string& secret,
                              const std::shared_ptr<Promise<>>& done) {
  when_current(group, done,
               [=, this](const wire::GroupName& name) { begin_deletion(name, secret, done); });
}

void GroupAdmin::begin_deletion(const wire::GroupName& name, const std::string& secret,
                                const std::shared_ptr<Promise<>>& done) {
  if (offline_.is_offline()) return done->fail(errc::unreachable);
  const auto remove = [this, name, secret, done](const wire::GroupState& before,
                                                 boost::system::error_code obstacle) {
    if (obstacle) return done->complete(obstacle);
    if (node_.refuse(done, &name) || !done->commit()) return;
    const scribe::StateCompletion complete = [done](auto error, const auto&) {
      done->complete(error);
    };
    // Deleting a restricted group revokes all of its rights.
    const auto finish = after_storing(scribe::is_restricted(before.access)
                                          ? after_confirming(name, Effect::deletes, complete)
                                          : complete);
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
                          token_key(options.token), after_announcing(name, access, defined),
                          options.flow == FlowPolicy::drop, log);
  };
  if (offline_.is_offline()) return done(errc::unreachable, {});
  if (options.mode > GroupMode::durable) return done(errc::unsupported, {});
  if (options.mode != GroupMode::durable) return define({}, done);
  if (options.retention.age.count() < 0) return done(errc::limit, {});
  durable::Call call = durable::make_call(durable::Call::CREATE, name);
  call.set_age_ms_max(static_cast<std::uint64_t>(options.retention.age.count()));
  call.set_bytes_max(options.retention.bytes);
  call.set_keep_last(options.retention.keep_last);
  logs_.create(std::move(call), define, done);
}

scribe::StateCompletion GroupAdmin::after_confirming(const wire::GroupName& name, Effect effect,
                                                     const scribe::StateCompletion& done) {
  return [=, this](boost::system::error_code error, const wire::GroupState& state) {
    if (error && error != errc::unconfirmed) return done(error, state);
    const auto finish = [=](boost::system::error_code named) {
      done(named ? named : error, state);
    };
    if (effect == Effect::deletes) return confirmer_.confirm(name, finish);
    const auto has_list = [list = state.access](const wire::GroupState& group) {
      return scribe::mark_of(scribe::merged(group.access, list)) == scribe::mark_of(group.access);
    };
    confirm_change(name, has_list, finish);
  };
}

// The census brings together what both sides of a cut have done, which may undo the change.
void GroupAdmin::confirm_change(const wire::GroupName& name, const HasChange& has_change,
                                const peer::Confirmer::Done& done) {
  const auto check = [=](boost::system::error_code error, const wire::GroupState& group) {
    if (error ? error != errc::no_such_group : has_change(group)) return done(error);
    done(with_text(errc::conflict, ErrorCause::none,
                   "the group was deleted or changed at the same time, so this change is not in "
                   "force: repeat the call"));
  };
  confirmer_.confirm(name, [=, this](boost::system::error_code error) {
    if (error) return done(error);
    node_.scribe().look(name, check);
    node_.after_input();
  });
}

scribe::StateCompletion GroupAdmin::after_storing(const scribe::StateCompletion& done) {
  return [this, done](boost::system::error_code error, const wire::GroupState& state) {
    if (!error && offline_.is_offline()) error = errc::unconfirmed;
    if (error || state.mode != wire::GroupMode::durable) return done(error, state);
    logs_.definition_changed(state.name, [=] { done(error, state); });
  };
}

}  // namespace canopy::node
