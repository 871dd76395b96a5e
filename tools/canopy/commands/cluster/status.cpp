// status: the daemon and its place in the ring.
#include <boost/json/parse.hpp>

#include "canopy/command.hpp"
#include "canopy/output/output.hpp"
#include "canopy/output/reports.hpp"
#include "canopy/output/values.hpp"

namespace canopy::tools {
namespace {

namespace json = boost::json;

struct StatusCommand {
  bool counters = false;
};

json::object status_json(const control::Status& status) {
  json::object object = to_json(status.self());
  object["state"] = status.state();
  object["version"] = status.version();
  object["cluster"] = status.cluster();
  object["cluster_uuid"] = status.cluster_uuid();
  object["founded"] = status.founded();
  object["digit_bits"] = status.digit_bits();
  object["leaf_set_size"] = status.leaf_set_size();
  object["uptime_ms"] = status.uptime_ms();
  json::array leaves;
  for (const control::Peer& leaf : status.leaves()) leaves.push_back(to_json(leaf));
  object["leaves"] = std::move(leaves);
  object["table_entries"] = status.table_entries();
  object["neighbors"] = status.neighbors();
  object["links"] = status.links();
  object["groups"] = status.groups();
  object["subscriptions"] = status.subscriptions();
  if (status.has_rights_may_be_stale()) {
    object["missing_neighbors"] = status.missing_neighbors();
    object["in_minority"] = status.in_minority();
    object["rights_may_be_stale"] = status.rights_may_be_stale();
  }
  json::object counters;
  for (const control::Counter& counter : status.counters())
    counters[counter.name()] = counter.value();
  object["counters"] = std::move(counters);
  return object;
}

std::string uptime_text(std::chrono::milliseconds uptime) {
  const auto seconds = std::chrono::duration_cast<std::chrono::seconds>(uptime).count();
  if (seconds < 60) return fmt::format("{} s", seconds);
  if (seconds < 3600) return fmt::format("{} min {} s", seconds / 60, seconds % 60);
  if (seconds < 86'400) return fmt::format("{} h {} min", seconds / 3600, seconds / 60 % 60);
  return fmt::format("{} d {} h", seconds / 86'400, seconds / 3600 % 24);
}

// A daemon of an earlier release reports no health.
void add_health(std::vector<std::vector<std::string>>& rows, const json::object& health) {
  if (health.empty()) return;
  rows.push_back({"ready", health.at("ready").as_bool() ? "yes" : "no"});
  for (const json::value& finding : health.at("findings").as_array())
    rows.push_back({finding.at("severity").as_string().c_str(),
                    escaped(fmt::format("{}: {}", finding.at("check").as_string().c_str(),
                                        finding.at("message").as_string().c_str()))});
}

void print_status(const control::Status& status, const json::object& health, bool counters) {
  const std::string addresses = fmt::to_string(fmt::join(status.self().addresses(), ", "));
  std::vector<std::vector<std::string>> rows{
      {"name", status.self().name()},
      {"id", to_hex(status.self().id())},
      {"state", status.state()},
      {"cluster", fmt::format("{} ({}{})", status.cluster(), or_dash(status.cluster_uuid()),
                              status.founded() ? ", founded by this daemon" : "")},
      {"address", or_dash(addresses)},
      {"zone", or_dash(status.self().zone())},
      {"uptime", uptime_text(std::chrono::milliseconds(status.uptime_ms()))},
      {"version", status.version()},
      {"ring",
       fmt::format("{} leaves, {} table entries, {} neighbours, {} links (b = {}, |L| = {})",
                   status.leaves().size(), status.table_entries(), status.neighbors(),
                   status.links(), status.digit_bits(), status.leaf_set_size())},
      {"groups",
       fmt::format("in {} trees, {} subscriptions", status.groups(), status.subscriptions())},
  };
  add_health(rows, health);
  if (counters) {
    for (const control::Counter& counter : status.counters())
      rows.push_back({counter.name(), std::to_string(counter.value())});
  }
  print(table(rows));
}

int run_status(Context& context, const StatusCommand& command) {
  std::string body;
  const auto status =
      context.ask<control::Status>(control::request(&control::Request::mutable_status), &body);
  if (status.reduced())
    throw Failure("access denied: this needs a token with the inspect right",
                  static_cast<unsigned>(errc::denied));
  const json::object health = body.empty() ? json::object() : json::parse(body).as_object();
  if (context.json) {
    json::object object = status_json(status);
    object.insert(health.begin(), health.end());
    print_json(object);
  } else {
    print_status(status, health, command.counters);
  }
  return 0;
}

void declare_status(Command& command) {
  auto& given = command.runs(run_status);
  command.flag("--counters", given.counters, "Show all counters as well");
}

const Registration status_entry(Section::cluster, 10, "status", declare_status,
                                "Show the daemon and its place in the ring");

}  // namespace
}  // namespace canopy::tools
