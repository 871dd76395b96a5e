#include <algorithm>
#include <cstdio>

#include <fmt/format.h>

#include "base/json_line.hpp"
#include "base/random.hpp"
#include "canopy-sim/commands.hpp"
#include "canopy-sim/trace_file.hpp"
#include "common/progress_bar.hpp"
#include "sim/engine/trace.hpp"
#include "sim/failures/failure_run.hpp"

namespace canopy::tools {
namespace {

using sim::failures::Combination;
using sim::failures::Outcome;

bool has_parts(const Combination& combination, std::string_view parts) {
  const std::string name = "/" + combination.name() + "/";
  for (std::size_t first = 0, end = 0; first < parts.size(); first = end + 1) {
    end = std::min(parts.find(',', first), parts.size());
    const std::string part = "/" + std::string(parts.substr(first, end - first));
    if (name.find(part + "/") == std::string::npos && name.find(part + "-") == std::string::npos)
      return false;
  }
  return true;
}

std::vector<Combination> choose_combinations(const FailuresCommand& command) {
  std::vector<Combination> all = sim::failures::all_combinations();
  std::erase_if(all, [&](const Combination& one) { return !has_parts(one, command.only); });
  if (command.sample == 0 || command.sample >= all.size()) return all;
  Random random(command.seed);
  for (std::size_t index = 0; index < command.sample; ++index)
    std::swap(all[index], all[index + random.below(all.size() - index)]);
  all.resize(command.sample);
  return all;
}

void print_outcome(const Combination& combination, const Outcome& outcome, bool json) {
  const double delay = std::chrono::duration<double>(outcome.longest_delay).count();
  if (!json) {
    return fmt::print(
        "{}: of {} messages {} lost, {} repeated, {} reordered; {} reports, {} failed, {:.2f} s\n",
        combination.name(), outcome.acknowledged, outcome.lost, outcome.repeated, outcome.reordered,
        outcome.reports, outcome.failed, delay);
  }
  JsonLine line;
  line.add("name", combination.name())
      .add("subscriber", name_of(combination.subscriber))
      .add("event", name_of(combination.event))
      .add("seconds", std::chrono::duration<double>(combination.length).count(), 0)
      .add("peer", name_of(combination.target))
      .add("acknowledged", outcome.acknowledged)
      .add("lost", outcome.lost)
      .add("repeated", outcome.repeated)
      .add("reordered", outcome.reordered)
      .add("reports", outcome.reports)
      .add("failed", outcome.failed)
      .add("longest_delay_seconds", delay, 3)
      .add("catch_up_seconds", std::chrono::duration<double>(outcome.catch_up_time).count(), 3)
      .add("findings", outcome.findings);
  fmt::print("{}\n", line.text());
}

}  // namespace

int run(const FailuresCommand& command) {
  const std::vector<Combination> chosen = choose_combinations(command);
  if (chosen.empty() || (chosen.size() > 1 && !command.trace.empty())) {
    fmt::print(stderr,
               "canopy-sim: --only matches {} combinations; plain/2/busy/kill/root/a is one\n",
               chosen.size());
    return 2;
  }
  TraceFile trace(command.trace);
  if (!trace.open()) return 2;
  std::size_t broken = 0;
  ProgressBar bar;
  for (std::size_t index = 0; index < chosen.size(); ++index) {
    const std::string name = chosen[index].name();
    bar.show(name, static_cast<double>(index) / static_cast<double>(chosen.size()));
    // Each combination has its own timing, which does not depend on the others that are run.
    const Outcome outcome =
        sim::failures::run(chosen[index], command.seed ^ sim::fnv1a(name), trace.stream());
    bar.clear();
    print_outcome(chosen[index], outcome, command.json);
    std::fflush(stdout);
    for (const std::string& finding : outcome.findings)
      fmt::print(stderr, "canopy-sim: {}: {}\n", name, finding);
    if (outcome.findings.empty()) continue;
    ++broken;
    fmt::print(stderr, "  repeat with: canopy-sim failures --only {} --seed {}\n", name,
               command.seed);
  }
  if (broken != 0)
    fmt::print(stderr, "canopy-sim: {} of {} runs broke a guarantee\n", broken, chosen.size());
  return trace.close() && broken == 0 ? 0 : 1;
}

}  // namespace canopy::tools
