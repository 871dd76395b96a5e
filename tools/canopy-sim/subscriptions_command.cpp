#include <algorithm>
#include <cstdio>
#include <map>

#include <fmt/format.h>

#include "base/json_line.hpp"
#include "base/number.hpp"
#include "canopy-sim/commands.hpp"
#include "canopy-sim/resident_memory.hpp"
#include "common/progress_bar.hpp"

namespace canopy::tools {
namespace {

constexpr std::uint32_t simulated_peers_max = 20'000;

// Empty if the text is not a list of sizes.
std::vector<std::uint32_t> parse_sizes(std::string_view text) {
  std::vector<std::uint32_t> sizes;
  for (std::size_t first = 0, end = 0; first <= text.size(); first = end + 1) {
    end = std::min(text.find(',', first), text.size());
    const auto size = read_decimal<std::uint32_t>(text.substr(first, end - first));
    if (!size || *size < 2 || *size > simulated_peers_max) return {};
    sizes.push_back(*size);
  }
  return sizes;
}

void print_json(const SubscriptionsCommand& command, std::uint32_t peers,
                const sim::SubscriptionsResult& result) {
  JsonLine line;
  line.add("workload", command.workload)
      .add("peers", std::uint64_t{peers})
      .add("subscriptions", result.subscriptions)
      .add("seconds", result.seconds, 3)
      .add("ready_seconds", result.ready_seconds, 3)
      .add("slowest_seconds", result.slowest_seconds, 3)
      .add("messages_per_peer", result.messages_per_peer, 1)
      .add("messages_busiest", result.messages_busiest)
      .add("messages_added", result.messages_added, 0)
      .add("bytes_per_peer", result.bytes_per_peer, 0)
      .add("bytes_added_per_peer", result.bytes_added_per_peer, 0)
      .add("links_per_peer", result.links_per_peer, 1)
      .add("links_busiest", result.links_busiest)
      .add("rounds", result.rounds)
      .add("rounds_incomplete", result.rounds_incomplete)
      .add("entries_per_peer", result.entries_per_peer)
      .add("memory_bytes_per_peer", result.memory_bytes / peers)
      .add("idle_messages_per_second", result.idle_messages, 2)
      .add("idle_bytes_per_second", result.idle_bytes, 0)
      .add("peak_resident_bytes", peak_resident_bytes())
      .add("clean", result.findings.empty());
  fmt::print("{}\n", line.text());
}

void print_text(std::uint32_t peers, const sim::SubscriptionsResult& result) {
  fmt::print(
      "{} peers, {} subscriptions: ready after {:.2f} s, and the slowest took {:.2f} s\n"
      "  in {:.1f} s, each peer sent {:.0f} messages and {:.0f} kB, or {:.0f} kB more than when "
      "idle; the busiest sent {} messages\n"
      "  the ring sent {:.0f} messages more than when idle, in {} rounds, of which {} missed a "
      "peer\n"
      "  each peer used {:.0f} links (at most {}), and holds {} table entries and {} KiB\n"
      "  idle afterwards, each peer sends {:.1f} messages and {:.0f} bytes a second\n",
      peers, result.subscriptions, result.ready_seconds, result.slowest_seconds, result.seconds,
      result.messages_per_peer, result.bytes_per_peer / 1000, result.bytes_added_per_peer / 1000,
      result.messages_busiest, result.messages_added, result.rounds, result.rounds_incomplete,
      result.links_per_peer, result.links_busiest, result.entries_per_peer,
      result.memory_bytes / peers / 1024, result.idle_messages, result.idle_bytes);
}

}  // namespace

int run(const SubscriptionsCommand& command) {
  const std::map<std::string, sim::Workload> workloads{{"agents", sim::Workload::agents},
                                                       {"groups", sim::Workload::groups},
                                                       {"churn", sim::Workload::churn},
                                                       {"pattern", sim::Workload::pattern},
                                                       {"matched", sim::Workload::matched}};
  const std::vector<std::uint32_t> sizes = parse_sizes(command.sizes);
  std::string problem;
  if (!workloads.contains(command.workload)) {
    problem = "--workload must be agents, groups, churn, pattern or matched";
  } else if (sizes.empty()) {
    problem =
        fmt::format("--peers must be numbers from 2 to {}, such as 50,400", simulated_peers_max);
  } else if (command.options.killed > std::ranges::min(sizes) / 2) {
    problem = "--kill must be at most half of --peers";
  }
  if (!problem.empty()) {
    fmt::print(stderr, "canopy-sim: {}\n", problem);
    return 2;
  }
  sim::SubscriptionsOptions options = command.options;
  options.workload = workloads.at(command.workload);
  options.heap_bytes = heap_bytes;
  bool clean = true;
  for (const std::uint32_t peers : sizes) {
    options.peers = peers;
    ProgressBar bar;
    const sim::SubscriptionsResult result = sim::run_subscriptions(
        options, [&bar](std::string_view doing, double done) { bar.show(doing, done); });
    bar.clear();
    command.json ? print_json(command, peers, result) : print_text(peers, result);
    std::fflush(stdout);
    for (const std::string& finding : result.findings)
      fmt::print(stderr, "canopy-sim: {}\n", finding);
    clean = clean && result.findings.empty();
  }
  return clean ? 0 : 1;
}

}  // namespace canopy::tools
