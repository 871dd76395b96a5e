// create, access and delete.
#include <map>
#include <utility>

#include <boost/json/array.hpp>
#include <fmt/format.h>

#include <canopy/error.hpp>

#include "base/list_text.hpp"
#include "canopy/input/shared_options.hpp"
#include "canopy/output/output.hpp"
#include "canopy/output/reports.hpp"
#include "canopy/output/values.hpp"
#include "node/convert/access_text.hpp"
#include "overlay/peer/common/values.hpp"

namespace canopy::tools {

namespace json = boost::json;

namespace {

// What --allow-... and --deny-... say, in their order for each right.
struct AccessChanges {
  struct Right {
    std::vector<std::string> allow;
    std::vector<std::string> deny;
    bool empty() const noexcept { return allow.empty() && deny.empty(); }
  };
  Right publish;
  Right join;
  Right manage;
  bool empty() const noexcept { return publish.empty() && join.empty() && manage.empty(); }

  // Throws Failure if an entry to be removed is not there, unless this `may_repeat` a change.
  void apply(AccessList& list, bool may_repeat = false) const;
};

struct CreateCommand : GroupCommand, clients::CreateChoices {
  AccessChanges access;
};

struct AccessCommand : GroupCommand {
  AccessChanges changes;  // none: shows
};

const char* const who_footer =
    "WHO is one of:\n"
    "  anyone           every peer\n"
    "  nobody           no peer\n"
    "  peer:NAME        the daemon with this name\n"
    "  id:HEX           the daemon with this 40-digit id\n"
    "  token:FILE       holders of the token in this file\n"
    "  token:@VARIABLE  holders of the token in this environment variable\n"
    "  key:HEX          holders of the token with this public key (see `canopy token FILE`)\n"
    "Repeat an option, or separate its entries by commas, as in peer:a,peer:b.\n"
    "Naming a peer or token restricts a right that was open to anyone.\n"
    "Only certificates from your own CA prove a peer's name, so prefer tokens without them.";

constexpr int tries_max = 5;  // when others change the list at the same time

// Without a list, a change begins with what holds: everybody may everything.
AccessList list_of(const GroupDefinition& group) {
  return group.access.value_or(AccessList{{}, {}, {.everybody = true}});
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
std::map<Id, std::string> peer_names(const Context& context, const GroupDefinition& group) {
  std::map<Id, std::string> names;
  const auto learn = [&names](std::string_view name) { names[Id::hash_of(name)] = name; };
  learn(group.created_by);
  bool knows_all = true;
  const AccessList list = list_of(group);
  for (const Grant* grant : {&list.publish, &list.join, &list.manage})
    for (const Key& peer : grant->peers) knows_all &= names.contains(node::to_id(peer));
  if (knows_all) return names;
  try {
    const json::object ring = call_verb(context, "ring", {}, {});
    for (const char* part : {"peers", "gone"})
      for (const json::value& peer : ring.at(part).as_array()) learn(peer.at("name").as_string());
  } catch (const Failure&) {  // ids do, too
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

void show(const Context& context, const GroupDefinition& access) {
  const AccessList list = list_of(access);
  if (context.json) {
    json::object object;
    put_group(object, access.name);
    object["group_id"] = access.id.to_hex();
    object["mode"] = to_string(access.mode);
    object["created"] = access.created;
    object["unconfirmed"] = access.unconfirmed;
    object["publish"] = grant_json(list.publish);
    object["join"] = grant_json(list.join);
    object["manage"] = grant_json(list.manage);
    return print_json(object);
  }
  print_line(fmt::format("{}  {}, {}", access.name.to_string(cluster_name(context)),
                         to_string(access.mode),
                         access.created ? "created" : "not created: open to anyone"));
  const std::map<Id, std::string> names = peer_names(context, access);
  print(table({{"RIGHT", "WHO"},
               {"publish", readable(list.publish, names)},
               {"join", readable(list.join, names)},
               {"manage", readable(list.manage, names)}}));
  if (access.unconfirmed)
    complain("the latest change is unconfirmed, so a daemon may lack it: repeat that change");
}

// Made again of the newest list while others change it, too.
GroupDefinition change(Context& context, const AccessCommand& command, const GroupName& group) {
  for (int tries = 1;; ++tries) {
    const auto now = context.ask<GroupDefinition>(client::access_with, group, command.token);
    AccessList list = list_of(now);
    command.changes.apply(list, now.unconfirmed);
    try {
      return context.ask<GroupDefinition>(client::set_access, group, now.access_version, list,
                                          command.token);
    } catch (const Failure& failure) {
      const bool conflict = failure.is(errc::conflict);
      if (!conflict || tries == tries_max) throw;
    }
  }
}

int run_create(Context& context, const CreateCommand& command) {
  const std::string cluster = cluster_name(context);
  const GroupName group = group_of(context, command.group);
  CreateOptions options = command.options;
  options.token = command.token;
  command.access.apply(options.access);
  if (!command.access.empty()) options.own_settings.emplace_back("access");
  const auto done = about(command.group, [&] {
    return context.ask<CreateResult>(client::create_with, group, options);
  });
  const Key id = id_of(group);
  if (context.json) {
    json::object object;
    put_group(object, group);
    object["group_id"] = id.to_hex();
    object["mode"] = to_string(options.mode);
    object["existed"] = done.existed;
    if (done.retention) {
      object["max_age_ms"] = done.retention->age.count();
      object["max_size"] = done.retention->bytes;
      object["keep_last"] = done.retention->keep_last;
    }
    print_json(object);
  } else if (done.existed) {
    print_line(fmt::format("{} was there already ({}), {}", group.to_string(cluster), id.to_hex(),
                           to_string(options.mode)));
  } else {
    print_line(fmt::format("created {} ({}), {}", group.to_string(cluster), id.to_hex(),
                           to_string(options.mode)));
  }
  return 0;
}

int run_access(Context& context, const AccessCommand& command) {
  const GroupName group = group_of(context, command.group);
  const auto access =
      command.changes.empty()
          ? about(command.group,
                  [&] {
                    return context.ask<GroupDefinition>(client::access_with, group, command.token);
                  })
          : managing(command.group, [&] { return change(context, command, group); });
  show(context, access);
  return 0;
}

int run_delete(Context& context, const GroupCommand& command) {
  const std::string cluster = cluster_name(context);
  const GroupName group = group_of(context, command.group);
  managing(command.group, [&] { context.ask<>(client::delete_group, group, command.token); });
  context.report({{"group", group.name}, {"creator", group.creator}, {"deleted", true}},
                 fmt::format("deleted {}\n", group.to_string(cluster)));
  return 0;
}

// First who is taken off: `--deny-join anyone --allow-join peer:b` leaves b.
void apply_to(Grant& grant, const AccessChanges::Right& right, const std::string& name,
              bool may_repeat) {
  for (const std::string& who : right.deny) {
    // Adding the entries first makes their removal succeed, whether or not they were there.
    if (may_repeat && !grant.everybody && who != "anyone" && who != "nobody") add_to(grant, who);
    if (const std::string problem = remove_from(grant, who); !problem.empty())
      throw UsageError("--deny-" + name + ": " + problem);
  }
  for (const std::string& who : right.allow) {
    if (const std::string problem = add_to(grant, who); !problem.empty())
      throw UsageError("--allow-" + name + ": " + problem);
  }
}

void AccessChanges::apply(AccessList& list, bool may_repeat) const {
  apply_to(list.publish, publish, "publish", may_repeat);
  apply_to(list.join, join, "join", may_repeat);
  apply_to(list.manage, manage, "manage", may_repeat);
  const bool changed = !manage.allow.empty() || !manage.deny.empty();
  if (changed && list.manage == Grant{.everybody = false})
    throw UsageError("nobody could change or delete the group any more: keep at least one manager");
}

void add_allow_options(cli::Command command, AccessChanges& changes) {
  const auto add = [&](const char* name, std::vector<std::string>& who, const char* help) {
    command.option(name, who, help).value_name("WHO").repeatable();
  };
  add("--allow-publish", changes.publish.allow, "Allow WHO to publish");
  add("--allow-join", changes.join.allow, "Allow WHO to join");
  add("--allow-manage", changes.manage.allow,
      "Allow WHO to change the access list and delete the group");
}

void add_deny_options(cli::Command command, AccessChanges& changes) {
  const auto add = [&](const char* name, std::vector<std::string>& who, const char* help) {
    command.option(name, who, help).value_name("WHO").repeatable();
  };
  add("--deny-publish", changes.publish.deny, "Revoke the right to publish");
  add("--deny-join", changes.join.deny,
      "Revoke the right to join, which ends existing subscriptions");
  add("--deny-manage", changes.manage.deny, "Revoke the right to manage");
}

void check_access(const AccessChanges& changes) {
  AccessList list;
  AccessChanges named = changes;
  named.publish.deny = named.join.deny = named.manage.deny = {};
  named.apply(list);
  const auto warn = [](const char* option, const AccessChanges::Right& right) {
    for (const std::string& who : right.allow) warn_about(option, principals_warning(who));
  };
  warn("--allow-publish", changes.publish);
  warn("--allow-join", changes.join);
  warn("--allow-manage", changes.manage);
}

void declare_create(Command& command) {
  auto& given = command.runs(run_create);
  add_group(command, given.group);
  add_table_options(command, "create", clients::GroupCall::create, [&](clients::CallSource& flags) {
    static_cast<clients::CreateChoices&>(given) = clients::read_create(flags);
    warn_about("--subjects", subjects_warning(given.options.subjects));
  });
  add_allow_options(command, given.access);
  command.check([&] { check_access(given.access); });
  add_token(command, given);
  command.footer(
      std::string(
          "best-effort  Each publisher's order is kept. A long outage may lose messages.\n"
          "ordered      All subscribers get the same messages in the same order. Missing "
          "messages\n"
          "             are retransmitted, or reported as a gap.\n"
          "durable      Ordered, and stored for replay by a gateway with --data or --storage.\n\n"
          "By default anyone may publish and join, and this daemon manages the group.\n") +
      who_footer);
}

const Registration create_entry(Section::groups, 10, "create", declare_create,
                                "Create a group with a delivery mode and an access list");

void declare_access(Command& command) {
  auto& given = command.runs(run_access);
  add_group(command, given.group);
  add_allow_options(command, given.changes);
  add_deny_options(command, given.changes);
  command.check([&] { check_access(given.changes); });
  add_token(command, given, &AccessList::manage);
  command.footer(
      std::string("Without options, prints the list. Changing it needs the right to manage.\n") +
      who_footer);
}

const Registration access_entry(Section::groups, 20, "access", declare_access,
                                "Show or change the access list of a created group");

void declare_delete(Command& command) {
  auto& given = command.runs(run_delete);
  add_group(command, given.group);
  add_token(command, given, &AccessList::manage);
  command.footer(
      "Needs the right to manage. The group cannot be joined until it is created again.");
}

const Registration delete_entry(Section::groups, 30, "delete", declare_delete,
                                "Delete a created group and end its subscriptions");

}  // namespace
}  // namespace canopy::tools
