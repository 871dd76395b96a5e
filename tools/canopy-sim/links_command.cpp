#include <chrono>
#include <cstdio>

#include <fmt/format.h>

#include "base/json_line.hpp"
#include "canopy-sim/commands.hpp"
#include "common/progress_bar.hpp"

namespace canopy::tools {

int run(const LinksCommand& command) {
  const sim::LinksOptions& options = command.options;
  if (options.weak >= options.members || options.crashes >= options.members ||
      options.publishers > options.members + 1) {
    fmt::print(stderr,
               "canopy-sim: --weak and --crashes must be less than --members, and --publishers at "
               "most one more\n");
    return 2;
  }
  ProgressBar bar;
  const sim::LinksResult result = sim::run_links(
      options, [&bar](std::string_view doing, double done) { bar.show(doing, done); });
  bar.clear();
  const double pause = std::chrono::duration<double>(result.pause_max).count();
  const bool clean = result.findings.empty() && result.evictions == 0;
  if (command.json) {
    JsonLine line;
    line.add("members", std::uint64_t{options.members})
        .add("share", result.share, 3)
        .add("copies", result.copies, 3)
        .add("zone_entries", result.zone_entries, 3)
        .add("longest_pause_seconds", pause, 3)
        .add("evictions", result.evictions)
        .add("publish_retries", result.retries)
        .add("clean", clean);
    fmt::print("{}\n", line.text());
  } else {
    fmt::print(
        "share {:.2f}, {:.2f} copies from the busiest node, {:.2f} into a zone, longest pause "
        "{:.2f} s, {} evictions\n",
        result.share, result.copies, result.zone_entries, pause, result.evictions);
  }
  for (const std::string& finding : result.findings)
    fmt::print(stderr, "canopy-sim: {}\n", finding);
  return clean ? 0 : 1;
}

}  // namespace canopy::tools
