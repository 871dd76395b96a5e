// groups: lists the daemon's groups, or those that it compiles from every peer.
#include <algorithm>
#include <map>

#include "base/text_reader.hpp"
#include "canopy/input/shared_options.hpp"
#include "canopy/output/output.hpp"
#include "canopy/output/reports.hpp"
#include "canopy/output/values.hpp"
#include "node/client/verb_results.hpp"

namespace canopy::tools {
namespace {

namespace json = boost::json;

struct GroupsCommand {
  bool all = false;
  std::string prefix;
  std::string token_file;
  std::string token;
};

constexpr std::size_t shown_consumers_max = 3;

// Those furthest behind come first.
std::string consumers_text(const json::object& consumers) {
  std::multimap<std::uint64_t, std::string, std::greater<>> by_lag;
  for (const auto& consumer : consumers) {
    const std::uint64_t behind = listed_number(consumer.value(), "behind");
    const std::uint64_t expired = listed_number(consumer.value(), "expired");
    by_lag.emplace(behind,
                   fmt::format("{} ({} behind{})", escaped(std::string(consumer.key())), behind,
                               expired == 0 ? "" : fmt::format(", {} expired", expired)));
  }
  std::vector<std::string> shown;
  for (const auto& [behind, text] : by_lag)
    if (shown.size() < shown_consumers_max) shown.push_back(text);
  if (by_lag.size() > shown.size())
    shown.push_back(fmt::format("and {} more", by_lag.size() - shown.size()));
  return shown.empty() ? "-" : fmt::format("{}", fmt::join(shown, ", "));
}

std::vector<std::string> group_cells(const json::value& group) {
  const std::string problem = listed_text(group, "problem");
  std::vector<std::string> cells{
      listed_text(group, "group"),
      listed_text(group, "mode") + (problem == "orphaned" ? " (orphaned)" : ""),
      listed_text(group, "root"),
      problem == "log_unavailable" ? "(unavailable)" : listed_text(group, "place")};
  if (!group.as_object().contains("bytes")) {
    cells.insert(cells.end(),
                 {"-", "-", group.as_object().contains("restricted") ? "(restricted)" : "-"});
    return cells;
  }
  cells.push_back(std::to_string(listed_number(group, "last") + 1 - listed_number(group, "first")));
  cells.push_back(rounded_size(listed_number(group, "bytes")));
  cells.push_back(consumers_text(group.at("consumers").as_object()));
  return cells;
}

json::object fetch_groups(Context& context, const GroupsCommand& command) {
  json::object parameters{{"all", true}, {"prefix", command.prefix}};
  std::multimap<std::string, json::value> by_name;
  std::map<std::string, json::value> reasons;
  bool complete = true;
  for (bool more = true; more;) {
    json::object page = call_verb(context, "groups", {}, command.token, parameters);
    for (json::value& group : page.at("groups").as_array()) {
      std::string name(group.at("group").as_string());
      by_name.emplace(std::move(name), std::move(group));
    }
    for (const auto& peer : page.at("reasons").as_object())
      reasons.emplace(peer.key(), peer.value());
    more = page.contains("next");
    complete &= page.at(more ? "page_complete" : "complete").as_bool();
    if (more) parameters["after"] = page.at("next");
  }
  json::object list{{"groups", json::array()}, {"complete", complete}};
  list["missing"].emplace_array();
  list["reasons"].emplace_object();
  for (auto& [name, group] : by_name) list["groups"].get_array().push_back(std::move(group));
  for (const auto& [name, reason] : reasons) {
    list["missing"].get_array().emplace_back(name);
    list["reasons"].get_object()[name] = reason;
  }
  return list;
}

int list_all_groups(Context& context, const GroupsCommand& command) {
  const json::object list = fetch_groups(context, command);
  std::vector<std::vector<std::string>> rows{
      {"GROUP", "MODE", "ROOT", "PLACE", "MESSAGES", "SIZE", "CONSUMERS"}};
  std::size_t unavailable = 0;
  for (const json::value& group : list.at("groups").as_array()) {
    rows.push_back(group_cells(group));
    if (listed_text(group, "problem") == "log_unavailable") ++unavailable;
  }
  context.report(list, table(rows));
  if (rows.size() == 1 && !context.json)
    complain(
        "--all lists only created groups: `canopy groups` shows the names in use at this "
        "daemon, and `canopy top` those with traffic");
  if (unavailable != 0)
    complain(fmt::format("no gateway has reported the log of {}: `canopy history GROUP` says why",
                         counted(unavailable, "durable group")));
  return report_missing(list);
}

std::string role_of(const json::value& group) {
  std::vector<const char*> roles;
  if (group.at("root").as_bool()) roles.push_back("root");
  if (group.at("member").as_bool()) roles.push_back("member");
  if (roles.empty()) roles.push_back("forwarder");
  if (!group.at("attached").as_bool()) roles.push_back("looking for a parent");
  return fmt::to_string(fmt::join(roles, ", "));
}

int run_groups(Context& context, const GroupsCommand& command) {
  if (command.all) return list_all_groups(context, command);
  json::object list =
      call_verb(context, "groups", {}, {},
                {{"prefix", command.prefix}, {"limit", control::listed_groups_max}});
  std::vector<std::vector<std::string>> rows{{"GROUP", "ID", "MODE", "ROLE", "PARENT", "CHILDREN"}};
  for (json::value& group : list.at("groups").as_array()) {
    const json::value& parent = group.at("parent");
    rows.push_back({listed_text(group, "group"),
                    listed_text(group, "id").substr(0, short_id_digits), listed_text(group, "mode"),
                    role_of(group), parent.is_null() ? "-" : listed_text(parent, "name"),
                    std::to_string(listed_number(group, "children"))});
    put_group(group.as_object(), client::group_in(cluster_name(context), group));
  }
  context.report(list, table(rows));
  if (list.at("complete").as_bool()) return 0;
  complain("the daemon has more groups than it lists: give a longer prefix");
  return 1;
}

void declare_groups(Command& command) {
  auto& given = command.runs(run_groups);
  command.option("prefix", given.prefix, "List only the names that begin like this")
      .value_name("PREFIX");
  command.flag("--all", given.all, "List every created group, with the size of durable ones");
  add_token_file(command, given.token_file);
  command.check([&] {
    if (given.all) given.token = trim_blanks(presented_token(given.token_file));
  });
  command.footer(
      "Without --all, it lists the groups that the daemon subscribes to, forwards or is the\n"
      "root of. With --all, the exit status is 1 if the list is incomplete. The size and the\n"
      "consumers of a durable group need the right to join it.");
}

const Registration groups_entry(Section::groups, 40, "groups", declare_groups,
                                "List the daemon's groups, or with --all the cluster's");

}  // namespace
}  // namespace canopy::tools
