// create, access, delete and token.
#include <map>
#include <utility>

#include <boost/json/array.hpp>
#include <fmt/format.h>

#include <canopy/error.hpp>
#include <canopy/pattern.hpp>

#include "canopy/commands.hpp"
#include "canopy/commands/groups/retention.hpp"
#include "canopy/output/output.hpp"
#include "canopy/output/values.hpp"
#include "clients/control/control_values.hpp"
#include "clients/session/rights.hpp"
#include "node/convert/access_text.hpp"
#include "overlay/peer/common/values.hpp"

namespace canopy::tools {

namespace json = boost::json;

namespace {

constexpr int tries_max = 5;  // when others change the list at the same time

// Without a list, a change begins with what holds: everybody may everything.
AccessList list_of(const control::Access& access) {
  return access.has_access() ? node::to_access_list(access.access())
                             : AccessList{{}, {}, {.everybody = true}};
}

json::value grant_json(const Grant& grant) {
  if (grant.everybody) return "anyone";
  json::array entries;
  for (const Key& peer : grant.peers) {
    Grant one{false, {peer}, {}};
    entries.emplace_back(to_text(one));
  }
  for (const TokenId& token : grant.tokens) {
    Grant one{false, {}, {token}};
    entries.emplace_back(to_text(one));
  }
  return entries;
}

// Of the group's creator, and of the peers that are in the ring or are known to have left it. A
// peer's id is the hash of its name.
std::map<Id, std::string> peer_names(Context& context, const control::Access& access,
                                     const std::string& token) {
  std::map<Id, std::string> names;
  const auto learn = [&names](std::string_view name) { names[Id::hash_of(name)] = name; };
  const auto knows_all = [&names, list = list_of(access)] {
    for (const Grant* grant : {&list.publish, &list.join, &list.manage})
      for (const Key& peer : grant->peers)
        if (!names.contains(node::to_id(peer))) return false;
    return true;
  };
  const std::function<void()> sources[] = {
      [&] {
        const json::object group = call_verb(context, "access", from_proto(access.group()), token);
        if (const json::value* name = group.if_contains("created_by")) learn(name->as_string());
      },
      [&] {
        const json::object ring = call_verb(context, "ring", {}, {});
        for (const char* part : {"peers", "gone"})
          if (const json::value* peers = ring.if_contains(part))
            for (const json::value& peer : peers->as_array()) learn(peer.at("name").as_string());
      },
      [&] {  // for a daemon that has no verbs
        const auto ring = context.client.ask<control::Ring>(
            control::request(&control::Request::mutable_ring), context.deadline());
        for (const control::Peer& peer : ring.peers()) learn(peer.name());
      }};
  for (const auto& source : sources) {
    try {
      if (!knows_all()) source();
    } catch (const Failure& failure) {  // ids do, too
      if (failure.code() == static_cast<unsigned>(errc::timed_out)) break;
    }
  }
  return names;
}

std::string readable(const Grant& grant, const std::map<Id, std::string>& names) {
  std::string text;
  Grant others = grant;
  std::erase_if(others.peers, [&](const Key& peer) {
    const auto known = names.find(node::to_id(peer));
    if (known == names.end()) return false;
    text += (text.empty() ? "peer:" : ", peer:") + known->second;
    return true;
  });
  if (text.empty()) return to_text(grant);
  return others.peers.empty() && others.tokens.empty() ? text : text + ", " + to_text(others);
}

void show(Context& context, const control::Access& access, const std::string& cluster,
          const std::string& token) {
  const AccessList list = list_of(access);
  if (context.json) {
    json::object object;
    put_group(object, from_proto(access.group()));
    object["group_id"] = to_hex(access.group_id());
    object["mode"] = text_of(control::mode_of(access.mode()));
    object["created"] = access.created();
    object["publish"] = grant_json(list.publish);
    object["join"] = grant_json(list.join);
    object["manage"] = grant_json(list.manage);
    return print_json(object);
  }
  print_line(fmt::format("{}  {}, {}", display_name(from_proto(access.group()), cluster),
                         text_of(control::mode_of(access.mode())),
                         access.created() ? "created" : "not created: open to anyone"));
  const std::map<Id, std::string> names = peer_names(context, access, token);
  print(table({{"RIGHT", "WHO"},
               {"publish", readable(list.publish, names)},
               {"join", readable(list.join, names)},
               {"manage", readable(list.manage, names)}}));
}

// Made again of the newest list while others change it, too.
control::Access change(Context& context, const AccessCommand& command,
                       const wire::GroupName& group) {
  for (int tries = 1;; ++tries) {
    const auto now = access_of(context, group, command.token);
    AccessList list = list_of(now);
    command.changes.apply(list);
    auto request =
        control::group_request(&control::Request::mutable_set_access, group, command.token);
    request.header.mutable_set_access()->set_version(now.version());
    *request.header.mutable_set_access()->mutable_access() = node::to_rights(list);
    try {
      return context.client.ask<control::Access>(std::move(request), context.deadline());
    } catch (const Failure& failure) {
      const bool conflict = failure.code() == static_cast<unsigned>(errc::conflict);
      if (!conflict || tries == tries_max) throw;
    }
  }
}

// Warns of each option that an existing group has not taken, and returns their names. A daemon of
// an earlier version does not report the limits, so none counts as applied.
json::array report_unapplied(const CreateCommand& command, const control::Done& done) {
  json::array names;
  if (!done.existed()) return names;
  const bool known = done.has_retention();
  const control::Retention& kept = done.retention();
  if (command.max_age && !(known && std::cmp_equal(command.max_age->count(), kept.age_ms())))
    names.emplace_back("max_age");
  if (command.max_size && !(known && *command.max_size == kept.bytes()))
    names.emplace_back("max_size");
  if (!names.empty())
    complain(fmt::format(
        "the group already exists, so it keeps its retention limits{}. The requested ones were not "
        "applied: use `canopy retention`",
        known ? fmt::format(" (max age {}, max size {})", age_limit_text(kept.age_ms()),
                            size_limit_text(kept.bytes()))
              : ""));
  if (!command.access.empty() && done.access_differs()) {
    names.emplace_back("access");
    complain(
        "the group already exists, so it keeps its access list. The requested one was not "
        "applied: use `canopy access`");
  }
  if (command.flow && done.flow_differs()) {
    names.emplace_back("flow");
    complain(
        "the group already exists, so it keeps its --flow setting. The requested one was not "
        "applied: delete the group and create it again");
  }
  if (done.subjects_differ()) {
    names.emplace_back("subjects");
    complain(
        "the group already exists, so it keeps its subjects. The requested ones were not "
        "applied: create another group for them");
  }
  return names;
}

// Returns them as a token file has them.
std::string checked_rights(const TokenCommand& command) {
  if (command.rights.empty()) return {};
  if (!command.file.empty()) throw UsageError("token: --rights makes a new token, so give no FILE");
  std::string rights = fmt::to_string(fmt::join(command.rights, ","));
  if (rights.find_first_of("#\r\n") != std::string::npos)
    throw UsageError("token: --rights cannot contain # or a line break");
  const clients::ParsedRights parsed = clients::parse_rights(rights);
  if (!parsed.problem.empty()) throw UsageError("token: --rights: " + parsed.problem);
  warn_about("--rights", parsed.warning);
  return rights;
}

}  // namespace

control::Access access_of(Context& context, const wire::GroupName& group,
                          const std::string& token) {
  auto request = control::request(&control::Request::mutable_access, control::to_proto(group));
  request.header.set_group_token(token);
  return context.client.ask<control::Access>(std::move(request), context.deadline());
}

int run(Context& context, const CreateCommand& command) {
  const std::string cluster = cluster_name(context);
  wire::GroupName group = parse_group(command.group);
  auto request = control::group_request(&control::Request::mutable_create, group, command.token);
  control::Create& create = *request.header.mutable_create();
  create.set_mode(static_cast<std::uint32_t>(command.mode));
  create.set_ignore_subscribers(command.flow == FlowPolicy::drop);
  create.mutable_retention()->set_age_ms(
      static_cast<std::uint64_t>(command.max_age.value_or(Retention().age).count()));
  create.mutable_retention()->set_bytes(command.max_size.value_or(0));
  if (!command.subjects.empty())
    context.client.require_log_labels("--subjects", context.deadline());
  create.mutable_subjects()->Add(command.subjects.begin(), command.subjects.end());
  if (!command.access.empty()) {
    AccessList list;
    command.access.apply(list);
    *create.mutable_access() = node::to_rights(list);
  }
  const auto done = about(command.group, [&] {
    return context.client.ask<control::Done>(request, context.deadline());
  });
  if (group.creator.empty()) group.creator = cluster;
  const json::array unapplied = report_unapplied(command, done);
  if (looks_like_pattern(group.name))
    complain(fmt::format("'{}' is taken as a literal name, and matches no other", command.group));
  const Id id = id_of(group);
  if (context.json) {
    json::object object;
    put_group(object, group);
    object["group_id"] = id.to_hex();
    object["mode"] = text_of(command.mode);
    object["existed"] = done.existed();
    if (done.has_retention()) {
      object["max_age_ms"] = done.retention().age_ms();
      object["max_size"] = done.retention().bytes();
    }
    if (!unapplied.empty()) object["not_applied"] = unapplied;
    print_json(object);
  } else if (done.existed()) {
    print_line(fmt::format(
        "{} was there already ({}), {}{}", display_name(group, cluster), id.to_hex(),
        text_of(command.mode),
        command.access.empty() ? "" : "; who may what stays as it is: see canopy access"));
  } else {
    print_line(fmt::format("created {} ({}), {}", display_name(group, cluster), id.to_hex(),
                           text_of(command.mode)));
  }
  return 0;
}

int run(Context& context, const AccessCommand& command) {
  const std::string cluster = cluster_name(context);
  const wire::GroupName group = group_of(context, command.group);
  const auto access =
      command.changes.empty()
          ? about(command.group, [&] { return access_of(context, group, command.token); })
          : managing(command.group, [&] { return change(context, command, group); });
  show(context, access, cluster, command.token);
  return 0;
}

int run(Context& context, const DeleteCommand& command) {
  const std::string cluster = cluster_name(context);
  const wire::GroupName group = group_of(context, command.group);
  managing(command.group, [&] {
    return context.client.ask<control::Done>(
        control::group_request(&control::Request::mutable_delete_group, group, command.token),
        context.deadline());
  });
  if (context.json) {
    json::object object;
    put_group(object, group);
    object["deleted"] = true;
    print_json(object);
  } else {
    print_line(fmt::format("deleted {}", display_name(group, cluster)));
  }
  return 0;
}

int run(const TokenCommand& command, bool as_json) {
  const std::string rights = checked_rights(command);
  std::string token;
  if (command.file.empty()) {
    token = make_token();
  } else {
    node::TokenText read = node::read_token(command.file);
    if (!read.problem.empty()) throw UsageError("token: " + read.problem);
    token = std::move(read.token);
  }
  const std::string key = to_text(Grant{false, {}, {token_id(token)}});
  if (as_json) {
    json::object object;
    if (command.file.empty()) object["token"] = token;
    object["key"] = key;
    if (!rights.empty()) object["rights"] = rights;
    print_json(object);
  } else if (!rights.empty()) {
    print_line(token + ' ' + rights);
  } else {
    print_line(command.file.empty() ? token : key);
  }
  return 0;
}

}  // namespace canopy::tools
