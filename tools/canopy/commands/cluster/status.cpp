// status: the daemon and its place in the ring.
#include "canopy/command.hpp"
#include "canopy/output/output.hpp"
#include "canopy/output/reports.hpp"
#include "node/client/verb_results.hpp"

namespace canopy::tools {
namespace {

namespace json = boost::json;

struct StatusCommand {
  bool counters = false;
};

std::string uptime_text(std::chrono::milliseconds uptime) {
  const auto seconds = std::chrono::duration_cast<std::chrono::seconds>(uptime).count();
  if (seconds < 60) return fmt::format("{} s", seconds);
  if (seconds < 3600) return fmt::format("{} min {} s", seconds / 60, seconds % 60);
  if (seconds < 86'400) return fmt::format("{} h {} min", seconds / 3600, seconds / 60 % 60);
  return fmt::format("{} d {} h", seconds / 86'400, seconds / 3600 % 24);
}

void print_status(const json::object& result, bool counters) {
  const NodeStatus status = client::status_in(result);
  std::vector<std::vector<std::string>> rows{
      {"name", status.self.name},
      {"id", status.self.id.to_hex()},
      {"state", to_string(status.state)},
      {"cluster", fmt::format("{} ({}{})", status.cluster, or_dash(status.cluster_uuid),
                              result.at("founded").as_bool() ? ", founded by this daemon" : "")},
      {"address", or_dash(fmt::to_string(fmt::join(status.self.addresses, ", ")))},
      {"zone", or_dash(status.self.zone)},
      {"uptime", uptime_text(status.uptime)},
      {"version", listed_text(result, "version")},
      {"ring",
       fmt::format("{} leaves, {} table entries, {} neighbours, {} links (b = {}, |L| = {})",
                   status.leaves.size(), status.table_entries, status.neighbors, status.links,
                   status.digit_bits, status.leaf_set_size)},
      {"groups", fmt::format("in {} trees, {} subscriptions", status.groups, status.subscriptions)},
      {"ready", result.at("ready").as_bool() ? "yes" : "no"},
  };
  for (const Finding& finding : client::findings_in(result))
    rows.push_back({to_string(finding.severity), escaped(finding.check + ": " + finding.message)});
  if (counters) {
    for (const Counter& counter : status.counters)
      rows.push_back({counter.name, std::to_string(counter.value)});
  }
  print(table(rows));
}

int run_status(Context& context, const StatusCommand& command) {
  const json::object status = call_verb(context, "status", {}, {}, {{"details", true}});
  context.json ? print_json(status) : print_status(status, command.counters);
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
