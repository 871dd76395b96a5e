// peers: the version and resource use of every peer.
#include "canopy/command.hpp"
#include "canopy/output/output.hpp"
#include "canopy/output/reports.hpp"

namespace canopy::tools {
namespace {

namespace json = boost::json;

std::string uptime_text(std::uint64_t seconds) {
  const std::uint64_t minutes = seconds / 60;
  const std::uint64_t hours = minutes / 60;
  if (hours >= 24) return fmt::format("{}d {}h", hours / 24, hours % 24);
  return hours > 0 ? fmt::format("{}h {}min", hours, minutes % 60)
                   : fmt::format("{}min {}s", minutes, seconds % 60);
}

int run_peers(Context& context) {
  const json::object list = call_verb(context, "peers", {}, {});
  std::vector<std::vector<std::string>> rows{
      {"NAME", "VERSION", "UPTIME", "MEMORY", "CPU TIME", "FILES", "GATEWAY"}};
  for (const json::value& peer : list.at("peers").as_array())
    rows.push_back({listed_text(peer, "name"), listed_text(peer, "version"),
                    uptime_text(listed_number(peer, "uptime_ms") / 1000),
                    rounded_size(listed_number(peer, "memory_bytes")),
                    fmt::format("{:.1f} s", peer.at("cpu_seconds").to_number<double>()),
                    std::to_string(listed_number(peer, "open_files")),
                    listed_text(peer, "gateway")});
  context.report(list, table(rows));
  return report_missing(list);
}

void declare_peers(Command& command) {
  command.runs(run_peers);
  command.footer("The exit status is 1 if a peer did not answer.");
}

const Registration peers_entry(Section::cluster, 60, "peers", declare_peers,
                               "Show the version and resource use of every peer");

}  // namespace
}  // namespace canopy::tools
