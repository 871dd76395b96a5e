// peers: the version and resource use of every peer.
#include "canopy/command.hpp"
#include "canopy/output/output.hpp"
#include "canopy/output/reports.hpp"

namespace canopy::tools {
namespace {

namespace json = boost::json;

int run_peers(Context& context) {
  const json::object list = call_verb(context, "peers", {}, {});
  std::vector<std::vector<std::string>> rows{
      {"NAME", "VERSION", "UPTIME", "MEMORY", "CPU TIME", "FILES", "GATEWAY"}};
  for (const json::value& peer : list.at("peers").as_array())
    rows.push_back({listed_text(peer, "name"), listed_text(peer, "version"),
                    elapsed_text(listed_number(peer, "uptime_ms")),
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
