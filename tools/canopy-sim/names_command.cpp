#include <cstdio>

#include <fmt/format.h>

#include "base/json_line.hpp"
#include "canopy-sim/commands.hpp"
#include "common/progress_bar.hpp"

namespace canopy::tools {

int run(const NamesCommand& command) {
  const sim::NamesOptions options = command.mix ? sim::draw_mix(command.options) : command.options;
  if (options.publishers > options.peers || options.subscribers >= options.peers) {
    fmt::print(stderr,
               "canopy-sim: --publishers must be at most --peers, and --subscribers less\n");
    return 2;
  }
  ProgressBar bar;
  const sim::NamesResult result = sim::run_names(
      options, [&bar](std::string_view doing, double done) { bar.show(doing, done); });
  bar.clear();
  const double p99 = std::chrono::duration<double>(result.p99).count();
  if (command.json) {
    JsonLine line;
    line.add("names", std::uint64_t{options.names})
        .add("zipf", options.zipf)
        .add("publishers", std::uint64_t{options.publishers})
        .add("subscribers", std::uint64_t{options.subscribers})
        .add("share", result.share, 3)
        .add("p99_seconds", p99, 3)
        .add("busiest_uplink", result.busiest_uplink, 3)
        .add("lost", result.lost)
        .add("reordered", result.reordered);
    fmt::print("{}\n", line.text());
  } else {
    fmt::print(
        "{} names{}, {} publishers, {} subscribers: share {:.2f}, p99 {:.2f} s, busiest uplink "
        "{:.2f}, {} lost, {} reordered\n",
        options.names, options.zipf ? " (Zipf)" : "", options.publishers,
        options.subscribers == 0 ? options.peers - 1 : options.subscribers, result.share, p99,
        result.busiest_uplink, result.lost, result.reordered);
  }
  return result.lost == 0 && result.reordered == 0 ? 0 : 1;
}

}  // namespace canopy::tools
