// groups --all and peers: lists that the daemon compiles from every peer.
#include <algorithm>
#include <map>

#include "base/options/option_value.hpp"
#include "canopy/commands.hpp"
#include "canopy/output/output.hpp"

namespace canopy::tools {
namespace {

namespace json = boost::json;

constexpr std::size_t shown_consumers_max = 3;

std::string listed_text(const json::object& row, std::string_view name) {
  const json::value* value = row.if_contains(name);
  return value != nullptr ? escaped(std::string(value->as_string())) : "-";
}

std::uint64_t listed_number(const json::value& row, std::string_view name) {
  return row.at(name).to_number<std::uint64_t>();
}

std::string uptime_text(std::uint64_t seconds) {
  const std::uint64_t minutes = seconds / 60;
  const std::uint64_t hours = minutes / 60;
  if (hours >= 24) return fmt::format("{}d {}h", hours / 24, hours % 24);
  return hours > 0 ? fmt::format("{}h {}min", hours, minutes % 60)
                   : fmt::format("{}min {}s", minutes, seconds % 60);
}

std::string_view missing_text(std::string_view reason) {
  if (reason == "old_version") return "runs an earlier version, which cannot be asked";
  if (reason == "storage_failed") return "cannot read all of its storage";
  if (reason == "not_in_ring") return "is not in the ring, and a durable group was created on it";
  return "did not answer";
}

// Returns the exit status.
int report_missing(const json::object& list) {
  if (list.at("complete").as_bool()) return 0;
  complain(missing_peers_text(list));
  return 1;
}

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

std::vector<std::string> group_cells(const json::object& group) {
  const std::string problem = listed_text(group, "problem");
  std::vector<std::string> cells{
      listed_text(group, "group"),
      listed_text(group, "mode") + (problem == "orphaned" ? " (orphaned)" : ""),
      listed_text(group, "root"),
      problem == "log_unavailable" ? "(unavailable)" : listed_text(group, "place")};
  if (!group.contains("bytes")) {
    cells.insert(cells.end(), {"-", "-", group.contains("restricted") ? "(restricted)" : "-"});
    return cells;
  }
  const auto number = [&](const char* name) { return group.at(name).to_number<std::uint64_t>(); };
  cells.push_back(std::to_string(number("last") + 1 - number("first")));
  cells.push_back(rounded_size(number("bytes")));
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

}  // namespace

std::string missing_peers_text(const json::object& list) {
  if (list.at("complete").as_bool()) return {};
  std::string text = "the list is incomplete";
  std::string_view separator = ": ";
  for (const auto& peer : list.at("reasons").as_object())
    text += fmt::format("{}{} {}", std::exchange(separator, "; "), std::string_view(peer.key()),
                        missing_text(peer.value().as_string()));
  return text;
}

int list_all_groups(Context& context, const GroupsCommand& command) {
  const json::object list = fetch_groups(context, command);
  std::vector<std::vector<std::string>> rows{
      {"GROUP", "MODE", "ROOT", "PLACE", "MESSAGES", "SIZE", "CONSUMERS"}};
  std::size_t unavailable = 0;
  for (const json::value& group : list.at("groups").as_array()) {
    rows.push_back(group_cells(group.as_object()));
    if (listed_text(group.as_object(), "problem") == "log_unavailable") ++unavailable;
  }
  context.json ? print_json(list) : print(table(rows));
  if (unavailable != 0)
    complain(fmt::format("no gateway has reported the log of {}: `canopy history GROUP` says why",
                         counted(unavailable, "durable group")));
  return report_missing(list);
}

int run(Context& context, const PeersCommand& /*command*/) {
  const json::object list = call_verb(context, "peers", {}, {});
  std::vector<std::vector<std::string>> rows{
      {"NAME", "VERSION", "UPTIME", "MEMORY", "CPU TIME", "FILES", "GATEWAY"}};
  for (const json::value& peer : list.at("peers").as_array())
    rows.push_back({listed_text(peer.as_object(), "name"), listed_text(peer.as_object(), "version"),
                    uptime_text(listed_number(peer, "uptime_ms") / 1000),
                    rounded_size(listed_number(peer, "memory_bytes")),
                    fmt::format("{:.1f} s", peer.at("cpu_seconds").to_number<double>()),
                    std::to_string(listed_number(peer, "open_files")),
                    listed_text(peer.as_object(), "gateway")});
  context.json ? print_json(list) : print(table(rows));
  return report_missing(list);
}

}  // namespace canopy::tools
