// The table of verbs, and those that manage a group.
#include "clients/session/verbs.hpp"

#include <algorithm>
#include <sstream>

#include <fmt/format.h>

#include "base/error_text.hpp"
#include "base/id.hpp"
#include "base/list_text.hpp"
#include "base/number.hpp"
#include "base/options/option_value.hpp"
#include "clients/session/cluster_verbs.hpp"
#include "clients/session/field_options.hpp"
#include "clients/session/id_text.hpp"
#include "clients/session/list_safeguards.hpp"
#include "node/convert/replay_text.hpp"

namespace canopy::clients {
namespace {

constexpr std::pair<const char*, Grant AccessList::*> grant_fields[] = {
    {"publish", &AccessList::publish},
    {"join", &AccessList::join},
    {"manage", &AccessList::manage}};

using GrantChanges = std::vector<std::pair<Grant AccessList::*, Grant>>;

void add_warning(std::string& warnings, std::string_view warning) {
  if (!warning.empty()) warnings.append(warnings.empty() ? "" : "; ").append(warning);
}

json::object with_warning_text(json::object result, std::string warnings) {
  if (const json::value* other = result.if_contains("warning"))
    add_warning(warnings, other->as_string());
  if (!warnings.empty()) result["warning"] = warnings;
  return result;
}

// The form token:FILE is left out, because it would read the daemon's files and environment.
GrantChanges read_grants(Fields& fields, ListSafeguards& safeguards, std::string& warnings) {
  safeguards.token_manages = fields.flag("token_manages");
  safeguards.keep_manage = fields.flag("keep_manage");
  safeguards.check_peers = fields.flag("check_peers");
  GrantChanges changes;
  for (const auto& [name, member] : grant_fields) {
    const auto text = fields.text(name);
    if (!text) continue;
    Grant& grant = changes.emplace_back(member, Grant{.everybody = false}).second;
    std::istringstream entries(*text + ',');
    for (std::string entry; std::getline(entries >> std::ws, entry, ',');) {
      const bool is_known = entry.starts_with("peer:") || entry.starts_with("id:") ||
                            entry.starts_with("key:") || *text == "anyone" || *text == "nobody";
      if (!is_known)
        fields.refuse(name, "must be anyone, nobody, or a list of peer:NAME, id:HEX and key:HEX");
      if (const std::string problem = add_to(grant, entry); !problem.empty())
        fields.refuse(name, "is invalid: " + problem);
      for (const Key& peer : grant.peers) safeguards.peer_entries.try_emplace(peer, entry);
    }
    add_warning(warnings, principals_warning(*text));
    if (member == &AccessList::manage && *text == "nobody" && !fields.contains("version"))
      fields.refuse(name, "must keep at least one manager");
  }
  return changes;
}

AccessList list_of(const GroupDefinition& group) {
  return group.access.value_or(AccessList{{}, {}, {}});
}

json::object describe_access(const GroupDefinition& group) {
  json::object result{{"group_id", group.id.to_hex()},
                      {"mode", to_string(group.mode)},
                      {"created", group.created},
                      {"unconfirmed", group.unconfirmed},
                      {"version", std::to_string(group.access_version)}};
  if (!group.created_by.empty()) {
    result["created_by"] = group.created_by;
    result["created_by_id"] = Id::hash_of(group.created_by).to_hex();
  }
  for (const auto& [name, member] : grant_fields) result[name] = to_text(list_of(group).*member);
  return result;
}

RetentionChange read_retention(Fields& fields) {
  RetentionChange limits;
  if (const auto text = fields.text_or_number("max_age")) {
    limits.age = node::parse_age(*text);
    if (!limits.age) fields.refuse("max_age", fmt::format("must be {}", node::age_forms));
  }
  if (const auto text = fields.text_or_number("max_size")) {
    limits.bytes = parse_byte_size(*text);
    if (!limits.bytes) fields.refuse("max_size", fmt::format("must be {}", node::size_forms));
  }
  limits.keep_last = fields.flag("keep_last");
  if (fields.find("keep_last") && !limits.keep_last)
    fields.refuse("keep_last", "can only be turned on");
  return limits;
}

json::object describe_retention(const Retention& limits) {
  return {{"max_age_ms", limits.age.count()},
          {"max_size", limits.bytes},
          {"keep_last", limits.keep_last}};
}

json::object describe_creation(const CreateResult& created) {
  json::object result = created.retention ? describe_retention(*created.retention) : json::object();
  result["existed"] = created.existed;
  return result;
}

Result creation_failure(error_code error, GroupMode mode) {
  if (error == errc::denied)
    error = with_text(
        errc::denied, error_cause(error),
        "access denied: if the group's root restricts group creation (--group-creators), give an "
        "authorised token with --token-file or CANOPY_TOKEN. Otherwise the group was restricted "
        "and has lost its definition, so the new one must restrict joining or publishing too");
  if (error == errc::mode_conflict && error_cause(error) == ErrorCause::none)
    error = with_text(errc::mode_conflict, {},
                      fmt::format("{}: it is {}, and a mode cannot be changed. Ask for that mode, "
                                  "or use another name",
                                  error.message(), to_string(mode)));
  Result result = failure(error);
  if (error == errc::mode_conflict) result.body["mode"] = to_string(mode);
  return result;
}

void add_listed_subjects(Fields& parameters, std::vector<std::string>& subjects) {
  const json::value* given = parameters.find("subjects");
  if (!given || !given->is_array()) return;
  for (const json::value& subject : given->get_array()) {
    if (!subject.is_string()) parameters.refuse("subjects", "must contain only strings");
    subjects.emplace_back(subject.get_string());
  }
}

VerbAction create_verb(Fields& parameters) {
  FieldOptions source(parameters);
  CreateOptions options = read_create(source).options;
  add_listed_subjects(parameters, options.subjects);
  std::string warnings = subjects_warning(options.subjects);
  ListSafeguards safeguards;
  const GrantChanges grants = read_grants(parameters, safeguards, warnings);
  for (const auto& [member, grant] : grants) options.access.*member = grant;
  if (!grants.empty()) options.own_settings.emplace_back("access");
  const auto describe = [warnings](const CreateResult& created) {
    return with_warning_text(describe_creation(created), warnings);
  };
  return [options, safeguards, describe](const VerbCall& call) {
    call.permissions.require_settings(call.group, options);
    safeguards.apply(call, std::nullopt, options.access, [=](const AccessList& checked) {
      CreateOptions settings = options;
      settings.access = checked;
      settings.token = call.token;
      call.hub.node.async_create(
          call.group, settings,
          [done = call.done, describe](error_code error, const auto& created) {
            done(error ? creation_failure(error, created.mode) : Result{describe(created)});
          });
    });
  };
}

VerbAction set_retention_verb(Fields& parameters) {
  const RetentionChange limits = read_retention(parameters);
  if (!limits.age && !limits.bytes && !limits.keep_last)
    throw InvalidRequest("give at least one of the parameters max_age, max_size and keep_last");
  return [limits](const VerbCall& call) {
    call.hub.node.async_set_retention(call.group, limits, call.token,
                                      call.answer(describe_retention));
  };
}

VerbAction purge_verb(Fields& parameters) {
  std::optional<ReplayStart> before;
  if (const auto text = parameters.text_or_number("before")) {
    before = node::parse_purge_end(*text);
    if (!before) parameters.refuse("before", fmt::format("must be {}", node::purge_end_forms));
  }
  return [before](const VerbCall& call) {
    call.hub.node.async_purge(
        call.group, before, call.token, call.answer([](const PurgeResult& purged) {
          return json::object{
              {"removed", purged.removed}, {"first", purged.first}, {"last", purged.last}};
        }));
  };
}

VerbAction delete_verb(Fields& /*parameters*/) {
  return [](const VerbCall& call) {
    call.hub.node.async_delete_group(call.group, call.token, call.answer());
  };
}

VerbAction access_verb(Fields& /*parameters*/) {
  return [](const VerbCall& call) {
    call.hub.node.async_access(call.group, call.answer(describe_access));
  };
}

// The client's right is checked against the very list that the change is based on.
VerbAction set_access_verb(Fields& parameters) {
  std::string warnings;
  ListSafeguards safeguards;
  const GrantChanges changes = read_grants(parameters, safeguards, warnings);
  if (changes.empty() && !safeguards.token_manages)
    throw InvalidRequest("give at least one of the parameters publish, join and manage");
  std::optional<std::uint64_t> version;
  if (const auto text = parameters.text("version")) {
    version = read_decimal<std::uint64_t>(*text);
    if (!version) parameters.refuse("version", "must be the `version` of the group's access list");
  }
  const auto describe = [warnings](const GroupDefinition& group) {
    return with_warning_text(describe_access(group), warnings);
  };
  return [changes, version, safeguards, describe](VerbCall call) {
    CreateOptions settings;
    for (const auto& [member, grant] : changes) settings.access.*member = grant;
    call.permissions.require_settings(call.group, settings);
    call.done = with_manage_remedy(std::move(call.done));
    call.hub.node.async_access(call.group, [=](error_code error, const GroupDefinition& group) {
      AccessList list = list_of(group);
      if (!error && !call.hub.access.may_manage(call.permissions.client(), group, call.token))
        error = errc::denied;
      if (!error && version.value_or(group.access_version) != group.access_version)
        error = errc::conflict;
      if (error) return call.done(failure(error));
      for (const auto& [member, grant] : changes) list.*member = grant;
      safeguards.apply(call, list_of(group), list, [=](const AccessList& checked) {
        call.hub.node.async_set_access(call.group, group.access_version, checked, call.token,
                                       call.answer(describe));
      });
    });
  };
}

VerbAction members_verb(Fields& /*parameters*/) {
  return [](const VerbCall& call) {
    call.hub.node.async_member_count(
        call.group, call.token, call.answer([](const MemberCount& count) {
          return json::object{{"members", count.members}, {"complete", count.complete}};
        }));
  };
}

json::object describe_history(const GroupHistory& history) {
  json::object consumers;
  json::object lags;
  for (const auto& [name, position] : history.consumers) {
    const node::ConsumerLag lag = node::consumer_lag(position, history.first, history.last);
    consumers[name] = position;
    lags[name] = {{"behind", lag.behind}, {"expired", lag.expired}};
  }
  json::object filters;
  for (const auto& [name, filter] : history.consumer_filters) filters[name] = filter;
  return {{"epoch", history.epoch},
          {"first", history.first},
          {"last", history.last},
          {"bytes", history.bytes},
          {"max_age_ms", history.retention.age.count()},
          {"max_size", history.retention.bytes},
          {"keep_last", history.retention.keep_last},
          {"subjects", json::array(history.subjects.begin(), history.subjects.end())},
          {"consumers", std::move(consumers)},
          {"filters", std::move(filters)},
          {"lag", std::move(lags)}};
}

VerbAction history_verb(Fields& /*parameters*/) {
  return [](const VerbCall& call) {
    call.hub.node.async_history(call.group, call.token, call.answer(describe_history));
  };
}

VerbAction set_consumer(Fields& parameters, const std::optional<StreamPosition>& position) {
  return [position, consumer = parameters.required_text("consumer")](const VerbCall& call) {
    call.hub.node.async_commit(call.group, consumer, position, call.token, call.answer());
  };
}

VerbAction commit_verb(Fields& parameters) {
  const auto position = parse_position(parameters.required_text("position"));
  if (!position) parameters.refuse("position", "must be EPOCH-POSITION, as in an event's id");
  return set_consumer(parameters, position);
}

VerbAction forget_verb(Fields& parameters) { return set_consumer(parameters, std::nullopt); }

// Each verb is also described in src/clients/web/assets/openapi.yaml.
constexpr Verb verb_table[] = {
    {"status", Verb::Kind::reads_daemon, Rights::inspect, {}, status_verb},
    {"health", Verb::Kind::reads_daemon, Rights::inspect, {}, health_verb},
    {"doctor", Verb::Kind::reads_daemon, Rights::inspect, {}, doctor_verb},
    {"forget-peer", Verb::Kind::changes_daemon, Rights::admin, {}, forget_peer_verb},
    {"ring", Verb::Kind::reads_daemon, Rights::inspect, {}, ring_verb},
    {"route", Verb::Kind::reads_daemon, Rights::inspect, {}, route_verb},
    {"groups", Verb::Kind::reads_daemon, Rights::inspect, {}, groups_verb},
    {"peers", Verb::Kind::reads_daemon, Rights::inspect, {}, peers_verb},
    {"top", Verb::Kind::reads_daemon, Rights::inspect, {}, top_verb, Verb::filters_names},
    {"rates", Verb::Kind::reads_daemon, Rights::inspect, {}, rates_verb},
    {"clients", Verb::Kind::reads_daemon, Rights::inspect, {}, clients_verb},
    {"tree", Verb::Kind::reads_group, Rights::inspect, GroupRight::inspect, tree_verb},
    {"path", Verb::Kind::reads_group, Rights::inspect, {}, path_verb},
    {"members", Verb::Kind::reads_group, Rights::inspect, GroupRight::inspect, members_verb},
    {"subscribers", Verb::Kind::reads_group, Rights::inspect, GroupRight::inspect,
     subscribers_verb},
    {"access", Verb::Kind::reads_group, Rights::inspect, GroupRight::inspect, access_verb},
    {"history", Verb::Kind::reads_group, Rights::inspect, GroupRight::join, history_verb},
    {"create", Verb::Kind::changes_group, Rights::admin, std::nullopt, create_verb,
     Verb::maintains_daemon_groups},
    {"set-access", Verb::Kind::changes_group, Rights::admin, std::nullopt, set_access_verb,
     Verb::maintains_daemon_groups},
    {"delete", Verb::Kind::changes_group, Rights::admin, GroupRight::manage, delete_verb},
    {"set-retention", Verb::Kind::changes_group, Rights::admin, GroupRight::manage,
     set_retention_verb},
    {"purge", Verb::Kind::changes_group, Rights::admin, GroupRight::manage, purge_verb},
    {"bridges", Verb::Kind::reads_daemon, Rights::inspect, {}, bridges_verb},
    {"add-bridge", Verb::Kind::changes_group, Rights::admin, GroupRight::join, add_bridge_verb,
     Verb::concerns_queue | Verb::has_direction},
    {"remove-bridge", Verb::Kind::changes_group, Rights::admin, std::nullopt, remove_bridge_verb,
     Verb::concerns_queue | Verb::maintains_daemon_groups},
    {"commit", Verb::Kind::changes_group, Rights::work, GroupRight::join, commit_verb},
    {"forget", Verb::Kind::changes_group, Rights::admin, GroupRight::join, forget_verb},
    {"transfers", Verb::Kind::reads_daemon, Rights::inspect, {}, transfers_verb},
    {"report-transfer", Verb::Kind::changes_group, Rights::publish, {}, report_transfer_verb},
    {"restriction", Verb::Kind::reads_group, Rights::watch, {}, restriction_verb},
};

}  // namespace

std::span<const Verb> all_verbs() { return verb_table; }

const Verb* find_verb(std::string_view name) {
  const Verb* found = std::ranges::find(verb_table, name, &Verb::name);
  return found == std::end(verb_table) ? nullptr : found;
}

std::string verb_names() {
  std::string names;
  for (const Verb& verb : verb_table) names.append(names.empty() ? "" : ", ").append(verb.name);
  return names;
}

}  // namespace canopy::clients
