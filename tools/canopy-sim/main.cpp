// canopy-sim: the overlay's protocol code in virtual time.
#include <algorithm>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <system_error>
#include <type_traits>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/number.hpp"
#include "canopy-sim/commands.hpp"
#include "common/cli.hpp"
#include "common/standard_files.hpp"

namespace canopy::tools {
namespace {

constexpr std::size_t nodes_max = 2'000'000;

template <class Number>
struct Range {
  Number min;
  Number max;
};

// What is wrong with the text; otherwise it is in `value`. CLI11 by itself takes -1 for the largest
// number that there is, 010 for eight, and nan for a positive one.
template <class Number>
std::string read_number(const std::string& text, Number& value,
                        Range<std::type_identity_t<Number>> range) {
  const auto number = read_decimal<Number>(text);
  if (!(number >= range.min && number <= range.max))  // also refuses nan
    return fmt::format("'{}' is not a number from {} to {}", text, range.min, range.max);
  value = *number;
  return {};
}

template <class Number>
cli::Option add_number(cli::Command command, const std::string& name, Number& value,
                       Range<std::type_identity_t<Number>> range, const std::string& help) {
  const auto read = [&value, range](const std::string& text) {
    return read_number(text, value, range);
  };
  return command.option_read_by(name, read, help).value_name("N");
}

// Shows the current value as the default.
template <class Number>
void add_setting(cli::Command command, const std::string& name, Number& value,
                 Range<std::type_identity_t<Number>> range, const std::string& help) {
  add_number(command, name, value, range, help).show_default(fmt::format("{}", value));
}

void add_trace(cli::Command command, auto& file) {
  command.option("--trace", file, "Write every message to this file: time_us from to type bytes");
}

// The option of one of a few words; `value` holds the default.
cli::Option add_choice(cli::Command command, const std::string& name, std::string& value,
                       const std::vector<std::string>& choices, const std::string& help) {
  const auto read = [&value, choices](const std::string& text) {
    if (std::find(choices.begin(), choices.end(), text) == choices.end())
      return fmt::format("'{}' is not one of: {}", text, fmt::join(choices, ", "));
    value = text;
    return std::string();
  };
  return command.option_read_by(name, read, help).value_name("WORD").show_default(value);
}

// Each of these adds a command to the command line; when it is the chosen one, `status` becomes
// its exit status.

void add_scenario_command(cli::Command program, int& status) {
  const auto command = std::make_shared<ScenarioCommand>();
  cli::Command parser =
      program.command("scenario", "Run a scenario file and print one JSON line per step");
  parser.option("FILE", command->file, "A scenario in JSON, as in tests/data/scenarios/")
      .required();
  add_trace(parser, command->trace);
  parser.flag("--encode", command->encode, "Pass every message through the wire format");
  parser.footer(
      "Exit status: 0 if all steps ran and routes and trees were correct, 1 if not,\n"
      "2 if FILE is not a valid scenario.\n\n"
      "Example: canopy-sim scenario tests/data/scenarios/tree-64-build.json");
  parser.action([command, &status] { status = run(*command); });
}

void add_ring_command(cli::Command program, int& status) {
  const auto command = std::make_shared<RingCommand>();
  cli::Command parser = program.command(
      "ring", "Grow a ring by the join protocol, check it, and measure hops, delay and cost");
  sim::RingOptions& options = command->options;
  add_setting(parser, "--nodes", options.nodes, {1, nodes_max}, "How many nodes join");
  add_setting(parser, "--seed", options.seed, {0, UINT64_MAX}, "The same seed gives the same run");
  add_number(parser, "--join-rate", options.join_rate, {0.001, 1'000'000},
             "Joins per second, capped at a tenth of the current ring size\n"
             "(default: nodes / 300)");
  add_number(parser, "--zones", options.zones, {1, 1000},
             "Divide nodes into this many zones by router (10: one per transit domain), and\n"
             "count routing table entries in each node's own zone (default: no zones)");
  parser.flag("--json", command->json, "Print one JSON object instead of a table");
  add_trace(parser, command->trace);
  parser.flag("--encode", options.encode, "Pass every message through the wire format");
  parser.footer(
      "Nodes live on a transit-stub internet of 5,050 routers and use the WAN profile.\n"
      "Delay stretch is the routed delay divided by the direct delay. The same lookups\n"
      "are made again in the same ring with ideal tables, for comparison.\n"
      "Exit status: 0 if every leaf set is exact and every lookup was delivered by the\n"
      "closest node, 1 if not, 2 for wrong usage.\n\n"
      "Example: canopy-sim ring --nodes 10000 --seed 7");
  parser.action([command, &status] { status = run(*command); });
}

// "zipf" or "fixed:N" into the size of groups.
std::string read_sizes(const std::string& text, std::size_t& size) {
  constexpr std::string_view fixed = "fixed:";
  size = 0;
  if (text == "zipf") return {};
  if (text.starts_with(fixed)) {
    const std::string problem = read_number(text.substr(fixed.size()), size, {1, nodes_max});
    if (problem.empty()) return {};
  }
  return fmt::format("'{}' is neither zipf nor fixed:N with N from 1 to {}", text, nodes_max);
}

void add_scribe_command(cli::Command program, int& status) {
  const auto command = std::make_shared<ScribeCommand>();
  cli::Command parser =
      program.command("scribe", "Compare modelled or simulated trees with the Scribe paper");
  sim::ScribeOptions& options = command->options;
  add_setting(parser, "--nodes", options.nodes, {1, nodes_max}, "Number of nodes");
  add_setting(parser, "--groups", options.groups, {1, 1'000'000}, "Number of groups");
  parser
      .option_read_by(
          "--sizes",
          [&options](const std::string& text) { return read_sizes(text, options.group_size); },
          "Group sizes: zipf (nodes * rank^-1.25) or fixed:N")
      .value_name("SIZES")
      .show_default("zipf");
  add_choice(parser, "--topology", command->topology, {"transit-stub"},
             "Network topology, with 5,050 routers");
  add_choice(parser, "--tables", command->tables, {"ideal", "protocol"},
             "How routing tables and trees are built. ideal: a separate model computes\n"
             "them, choosing the nearest node for each entry. protocol: the daemon's\n"
             "protocol code builds them on a simulated network");
  add_number(parser, "--remover", options.children_max, {1, 1'000'000},
             "Bottleneck remover: maximum children per node across all groups. Runs in the\n"
             "protocol with --tables protocol, and on the finished trees otherwise")
      .value_name("CAP");
  parser.flag("--collapse", options.collapse,
              "Path collapse: remove forwarders with a single child. Applied like --remover");
  add_number(parser, "--failures", options.failures, {0, 0.9},
             "Fraction of nodes that fail together after all have joined. With --tables\n"
             "protocol the survivors repair the trees; the model rebuilds them. Failed\n"
             "nodes are excluded from the figures")
      .value_name("P");
  add_setting(parser, "--seed", options.seed, {0, UINT64_MAX},
              "The same seed gives the same trees");
  parser.flag("--json", command->json, "Print one JSON object instead of a table");
  parser
      .option("--plot", command->plot,
              "Draw the distributions of delay penalty, node stress and link stress\n"
              "into SVG files in this folder")
      .value_name("DIR");
  parser.footer(
      "The paper: Castro, Druschel, Kermarrec, Rowstron: Scribe, JSAC 2002; without\n"
      "options its experiment is repeated. One message goes to each group, from its\n"
      "root. RAD and RMD are the average and the maximum delay to the group's members\n"
      "over those of IP multicast; a link's stress is the number of messages on it,\n"
      "both ways together.\n"
      "Exit status: 0 done, 1 if a member is in no tree or DIR cannot be written, 2 for\n"
      "wrong usage.\n\n"
      "Example: canopy-sim scribe --nodes 50000 --groups 30000 --sizes fixed:11 --collapse");
  parser.action([command, &status] { status = run(*command); });
}

// "90s", "5m" or "2.3h".
std::string read_time(const std::string& text, Duration& time) {
  constexpr double seconds_max = 1e7;
  const std::map<char, double> units{{'s', 1}, {'m', 60}, {'h', 3600}};
  const auto unit = text.empty() ? units.end() : units.find(text.back());
  double number = 0;
  if (unit != units.end() &&
      read_number(text.substr(0, text.size() - 1), number, {1e-3, seconds_max}).empty() &&
      number * unit->second >= 1 && number * unit->second <= seconds_max) {
    time = Duration(static_cast<std::int64_t>(number * unit->second * 1e6));
    return {};
  }
  return fmt::format("'{}' is not a duration of at least a second, such as 90s, 5m or 2.3h", text);
}

// One of the words of sim::Disaster.
std::string read_disaster(const std::string& text, DisasterCommand& command) {
  using sim::Disaster;
  static const std::map<std::string, Disaster> disasters{
      {"half", Disaster::half},           {"neighbors", Disaster::neighbors},
      {"zone", Disaster::zone},           {"partition", Disaster::partition},
      {"strangers", Disaster::strangers}, {"flash-crowd", Disaster::flash_crowd},
      {"stuck", Disaster::stuck},         {"calm", Disaster::calm}};
  const auto found = disasters.find(text);
  if (found == disasters.end()) {
    return fmt::format(
        "'{}' is not one of: half, neighbors, zone, partition, strangers, "
        "flash-crowd, stuck, calm",
        text);
  }
  command.what = text;
  command.options.disaster = found->second;
  return {};
}

void add_churn_command(cli::Command program, int& status) {
  const auto command = std::make_shared<ChurnCommand>();
  cli::Command parser = program.command(
      "churn", "Measure lost lookups, misrouting and control traffic under continuous churn");
  sim::ChurnOptions& options = command->options;
  const auto add_time = [&](const std::string& name, Duration& time, const std::string& help,
                            const std::string& by_default) {
    parser
        .option_read_by(
            name, [&time](const std::string& text) { return read_time(text, time); }, help)
        .value_name("TIME")
        .show_default(by_default);
  };
  add_setting(parser, "--nodes", options.nodes, {8, 200'000}, "Average number of nodes");
  add_time("--session", options.session, "Average lifetime of a node", "2.3h");
  add_number(parser, "--hours", command->hours, {0.01, 1'000}, "How long to measure")
      .show_default("10");
  add_number(parser, "--loss", options.loss, {0, 0.9},
             "Fraction of messages that the network drops")
      .show_default("0");
  add_number(parser, "--lookups", options.lookups, {0.00001, 1'000}, "Lookups per second per node")
      .show_default("0.01");
  add_setting(parser, "--seed", options.seed, {0, UINT64_MAX}, "The same seed gives the same run");
  parser.flag("--json", command->json, "Print one JSON object instead of a table");
  parser
      .option("--plot", command->plot,
              "Draw live nodes, lost and wrong deliveries, and control traffic over time\n"
              "into this SVG file")
      .value_name("FILE");
  add_trace(parser, command->trace);
  parser.flag("--encode", options.encode, "Pass every message through the wire format");
  parser.footer(
      "Nodes live on a transit-stub internet and use the WAN profile. They stay for an\n"
      "exponentially distributed time and then crash; others take their\n"
      "places. A lookup is lost if nobody delivers it within 60 s, and delivered wrongly\n"
      "if a node other than the closest active one does. Control traffic is all but the\n"
      "lookups and their answers; it includes per-hop acknowledgements.\n"
      "Exit status: 0 done, 1 if FILE cannot be written, 2 for wrong usage.\n\n"
      "Example: canopy-sim churn --session 30m --hours 2 --loss 0.05");
  parser.action([command, &status] { status = run(*command); });
}

void add_disaster_command(cli::Command program, int& status) {
  const auto command = std::make_shared<DisasterCommand>();
  cli::Command parser =
      program.command("disaster", "Inject a large failure into a ring and measure its recovery");
  sim::DisasterOptions& options = command->options;
  parser
      .option_read_by(
          "WHAT", [command](const std::string& text) { return read_disaster(text, *command); },
          "half: half of the nodes crash at once.\n"
          "neighbors: |L|/2 - 1 adjacent nodes crash at once.\n"
          "zone: all nodes in a tenth of the network crash at once.\n"
          "partition: the network splits 60:40, then heals.\n"
          "strangers: two separate rings (60:40) merge through one seed.\n"
          "flash-crowd: the ring doubles within a minute.\n"
          "stuck: a node hangs, then resumes.\n"
          "calm: no failure, as a baseline")
      .required();
  add_setting(parser, "--nodes", options.nodes, {20, 200'000}, "Initial number of nodes");
  add_choice(parser, "--profile", command->profile, {"lan", "wan"},
             "lan: one data centre. wan: an internet of 5,050 routers");
  add_number(parser, "--groups", options.groups, {0, 100'000},
             "Number of groups with twenty members and continuous traffic; half are ordered")
      .show_default(fmt::format("{}", options.groups));
  parser
      .option_read_by(
          "--span", [&options](const std::string& text) { return read_time(text, options.span); },
          "Duration of partition (default 10m), stuck or calm (default 1h)")
      .value_name("TIME");
  add_setting(parser, "--seed", options.seed, {0, UINT64_MAX}, "The same seed gives the same run");
  parser.flag("--json", command->json, "Print one JSON object instead of a table");
  add_trace(parser, command->trace);
  parser.flag("--encode", options.encode, "Pass every message through the wire format");
  parser.footer(
      "The ring is sampled ten times a second for 3 minutes (lan), or once a second for\n"
      "5 minutes (wan). Each sampled key must have exactly one owner. The keys are all\n"
      "node ids, the midpoints between neighbours and a thousand others.\n"
      "Exit status: 0 if the ring recovers, 1 if not, 2 for wrong usage.\n\n"
      "Example: canopy-sim disaster partition --nodes 1000 --profile wan --groups 300");
  parser.action([command, &status] { status = run(*command); });
}

void add_links_command(cli::Command program, int& status) {
  const auto command = std::make_shared<LinksCommand>();
  cli::Command parser = program.command(
      "links",
      "Stream to one group over links of limited rate, and measure the share of that rate");
  sim::LinksOptions& options = command->options;
  add_setting(parser, "--members", options.members, {1, 20'000},
              "Subscribed nodes; the publisher is one more");
  add_setting(parser, "--rate", options.rate_mbit, {0.1, 100'000},
              "Mbit/s of each uplink and downlink");
  add_setting(parser, "--seconds", options.seconds, {0.01, 3600},
              "Time that one link needs for the stream");
  add_setting(parser, "--message-bytes", options.message_bytes, {1, 1U << 20}, "Size of a message");
  add_setting(parser, "--zones", options.zones, {1, 1000},
              "Zones, each two joined by a link of the same rate");
  add_setting(parser, "--weak", options.weak, {0, 20'000}, "Members with a tenth of the uplink");
  add_setting(parser, "--crashes", options.crashes, {0, 20'000},
              "Relays that crash after 40 % of the stream");
  add_setting(parser, "--publishers", options.publishers, {1, 1000},
              "Nodes that publish equal parts of the stream");
  add_setting(parser, "--seed", options.seed, {0, UINT64_MAX}, "The same seed gives the same run");
  parser.flag("--ordered", options.ordered, "Use an ordered group");
  parser.flag("--json", command->json, "Print one JSON object instead of text");
  parser.footer(
      "The share is the payload rate at the slowest member divided by the link rate.\n"
      "Exit status: 0 if every member got the stream as it was sent and no live node was\n"
      "evicted, 1 if not, 2 for wrong usage.\n\n"
      "Example: canopy-sim links --members 100 --zones 3");
  parser.action([command, &status] { status = run(*command); });
}

void add_names_command(cli::Command program, int& status) {
  const auto command = std::make_shared<NamesCommand>();
  cli::Command parser =
      program.command("names", "Publish to many names at a steady pace over links of limited rate");
  sim::NamesOptions& options = command->options;
  add_setting(parser, "--peers", options.peers, {2, 1000}, "Peers, including the publishers");
  add_setting(parser, "--names", options.names, {1, 10'000}, "Names that share the load");
  add_setting(parser, "--publishers", options.publishers, {1, 1000}, "Peers that publish");
  add_setting(parser, "--subscribers", options.subscribers, {0, 1000},
              "Random peers that join each name; 0 means all but its publisher");
  add_setting(parser, "--rate", options.rate_mbit, {0.1, 10'000},
              "Mbit/s of each uplink and downlink");
  add_setting(parser, "--load", options.load, {0.01, 100},
              "What all publishers together offer, as a share of one link");
  add_setting(parser, "--seconds", options.seconds, {8, 600}, "Publishing time");
  add_setting(parser, "--message-bytes", options.message_bytes, {16, 1U << 20},
              "Size of a message");
  add_setting(parser, "--seed", options.seed, {0, UINT64_MAX}, "The same seed gives the same run");
  parser.flag("--zipf", options.zipf, "Give the Nth name 1/N of the first one's rate");
  parser.flag("--shared", options.shared, "Let every publisher use every name");
  parser.flag("--routes", options.routes, "Subscribe and publish as NATS clients do");
  parser.flag("--ordered", options.ordered, "Use ordered groups");
  parser.flag("--mix", command->mix,
              "Let the seed choose names, rates, publishers and subscribers");
  parser.flag("--json", command->json, "Print one JSON object instead of text");
  parser.footer(
      "The share is the load that the slowest subscriber has kept up with. It and the\n"
      "latency leave out the first 6 s.\n"
      "Exit status: 0 if nothing was lost or reordered, 1 if so, 2 for wrong usage.\n\n"
      "Example: canopy-sim names --names 40 --subscribers 6");
  parser.action([command, &status] { status = run(*command); });
}

void add_subscriptions_command(cli::Command program, int& status) {
  const auto command = std::make_shared<SubscriptionsCommand>();
  cli::Command parser = program.command(
      "subscriptions", "Measure the messages, links and memory that subscriptions cost each peer");
  sim::SubscriptionsOptions& options = command->options;
  parser.option("--workload", command->workload,
                "agents (the default), groups, churn, pattern or matched");
  parser.option("--peers", command->sizes,
                "Sizes of the ring, separated by commas; 50,400 by default");
  add_setting(parser, "--within", options.start_seconds, {0, 3600},
              "Seconds within which the agents start");
  add_setting(parser, "--rate", options.rate, {1, 100'000}, "With churn: new patterns a second");
  add_setting(parser, "--seconds", options.churn_seconds, {0.01, 600},
              "With churn: how long it lasts");
  add_setting(parser, "--lifetime", options.lifetime_seconds, {0, 600},
              "With churn: seconds that each pattern lives");
  add_setting(parser, "--kill", options.killed, {0, 10'000},
              "Peers that crash just before the workload");
  add_setting(parser, "--message-cost", options.message_microseconds, {0, 100'000},
              "Microseconds of processor time for sending or receiving a message");
  add_setting(parser, "--seed", options.seed, {0, UINT64_MAX}, "The same seed gives the same run");
  parser.flag("--json", command->json, "Print one JSON object for each size instead of text");
  parser.footer(
      "Workloads:\n"
      "  agents   a NATS client on each peer has 11 subjects, a pattern, an inbox and a queue "
      "group\n"
      "  groups   each peer joins the same 14 names as plain groups\n"
      "  churn    random peers subscribe to short-lived patterns\n"
      "  pattern  one peer subscribes to one pattern\n"
      "  matched  the same, and the pattern matches an existing group\n\n"
      "Exit status: 0 if every subscription completed and the messages sent afterwards arrived,\n"
      "1 if not, 2 for wrong usage.\n\n"
      "Example: canopy-sim subscriptions --peers 100,400");
  parser.action([command, &status] { status = run(*command); });
}

void add_failures_command(cli::Command program, int& status) {
  const auto command = std::make_shared<FailuresCommand>();
  cli::Command parser = program.command(
      "failures", "Try every single failure on every kind of subscriber, and say what it notices");
  parser.option("--only", command->only,
                "Run the combinations whose names have all of these parts, separated by commas");
  add_setting(parser, "--sample", command->sample, {0, 100'000},
              "Run only so many of them, chosen by the seed; 0 runs all");
  add_setting(parser, "--seed", command->seed, {0, UINT64_MAX}, "The same seed gives the same run");
  parser.option("--trace", command->trace,
                "Write every message to this file (needs a single combination)");
  parser.flag("--json", command->json, "Print one JSON object for each combination");
  parser.footer(
      "A name is SUBSCRIBER/PUBLISHERS/STREAM/EVENT/PEER/LAYOUT, as in\n"
      "plain/2/busy/pause-5/root/a. An event without a number of seconds does not end.\n\n"
      "Exit status: 0 if no guarantee was broken, 1 if one was, 2 for wrong usage.\n\n"
      "Example: canopy-sim failures --only ordered,kill,root");
  parser.action([command, &status] { status = run(*command); });
}

void add_fuzz_command(cli::Command program, int& status) {
  const auto command = std::make_shared<FuzzCommand>();
  cli::Command parser =
      program.command("fuzz", "Run random fault schedules and check that the ring recovers");
  parser.option("--seeds", command->seeds, "Inclusive range of seeds, A..B; each is one schedule")
      .required();
  parser.flag("--overload", command->overload, "Run only the overload part of each seed");
  parser.flag("--whole,--patterns", command->patterns,
              "Run only the part of each seed with whole peers and their subscribers");
  parser.flag("--turnover", command->turnover,
              "Run only the part of each seed that replaces all peers and checks the groups");
  parser.flag("--names", command->names,
              "Check instead that groups keep their rights and modes in cuts and power failures");
  parser.flag("--streams", command->streams,
              "Check instead that the streams of live publishers lose, repeat and report nothing");
  parser.flag("--no-clients", command->no_clients,
              "Let all applications embed their peers, instead of using daemons too");
  parser.flag("--plans", command->plans, "Use relay plans for all traffic, however little");
  parser.flag("--hard", command->hard,
              "Add long partitions and hangs, repeated root failures, message streams, slow\n"
              "links and very small limits to half of the schedules");
  parser.flag("--twice", command->twice, "Run each seed twice and compare trace hashes");
  parser.flag("--hashes", command->hashes, "Print each seed's trace hash");
  parser.flag("--rare", command->rare,
              "Count how often each branch marked as rare is taken, and fail if one never is");
  parser.flag("--encode", command->encode, "Pass every message through the wire format");
  parser.flag("--json", command->json, "Print one JSON object at the end");
  parser.option("--trace", command->trace,
                "Write every message to this file (needs a single seed)");
  parser.footer(
      "Stops at the first failing seed and prints the command that reproduces it.\n"
      "Exit status: 0 if all seeds pass, 1 if one fails, 2 for wrong usage.\n\n"
      "Example: canopy-sim fuzz --seeds 1..100 --twice");
  parser.action([command, &status] { status = run(*command); });
}

void add_trace_hash_command(cli::Command program, int& status) {
  const auto command = std::make_shared<TraceHashCommand>();
  cli::Command parser = program.command(
      "trace-hash", "Print the hash of a trace file: the trace_hash of the run that wrote it");
  parser.option("FILE", command->path, "A file written by --trace").required();
  parser.action([command, &status] { status = run(*command); });
}

}  // namespace
}  // namespace canopy::tools

int main(int argc, char** argv) {
  canopy::tools::cli::CommandLine program(
      "canopy-sim",
      "Runs the protocol code of Canopy in a deterministic simulator: the same code as the\n"
      "daemon's, in virtual time and on a virtual network. The same seed gives the same run,\n"
      "down to its trace hash.");
  program.require_command();
  program.footer("Run canopy-sim COMMAND --help for details.");
  int status = 0;
  canopy::tools::add_scenario_command(program, status);
  canopy::tools::add_ring_command(program, status);
  canopy::tools::add_scribe_command(program, status);
  canopy::tools::add_churn_command(program, status);
  canopy::tools::add_disaster_command(program, status);
  canopy::tools::add_links_command(program, status);
  canopy::tools::add_names_command(program, status);
  canopy::tools::add_subscriptions_command(program, status);
  canopy::tools::add_failures_command(program, status);
  canopy::tools::add_fuzz_command(program, status);
  canopy::tools::add_trace_hash_command(program, status);
  if (const auto stop = program.parse_or_complain(argc, argv)) status = *stop;
  return canopy::tools::end_output("canopy-sim", status);
}
