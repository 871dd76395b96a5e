// The options of the commands that inspect, secure and run a cluster.
#include <fmt/format.h>

#include <canopy/pattern.hpp>

#include "base/options/option_value.hpp"
#include "canopy/failure.hpp"
#include "canopy/options/command_set.hpp"

namespace canopy::tools {
namespace {

class ClusterCommands final : public CommandSet {
 public:
  ClusterCommands(cli::Command line, Arguments& arguments) : CommandSet(line, arguments) {
    section("Inspecting the cluster");
    cli::Command command = add("status", "Show the daemon and its place in the ring",
                               [this] { arguments_.command = status_; });
    command.flag("--counters", status_.counters, "Show all counters as well");

    command =
        add("top", "Show the cluster's busiest names, and who is slow", [this] { finish_top(); });
    command.option("pattern", top_.pattern, "Show only the names that match, such as 'orders.>'")
        .value_name("PATTERN");
    command.option("--limit", top_.limit, "Show so many names (default 10)")
        .range(std::size_t{1}, std::size_t{100})
        .value_name("N");
    command
        .option_read_by(
            "--interval", [this](const std::string& text) { return read_interval(text); },
            "Measure for this long, from 1s to 20s (default 1s)")
        .value_name("DURATION");
    command.flag("--once", top_.once, "Measure once, also on a terminal");
    command.flag("--watch", top_.watch, "Repeat until Ctrl-C, also into a pipe or with --json");
    add_token_option(command, token_file_);
    command.footer(
        "On a terminal it repeats until Ctrl-C. Rates count what is published, however many get "
        "it.\n"
        "Publishers and subscribers are daemons. All inboxes count as _INBOX.>.\n\n"
        "limiting  Publishers wait for this subscriber.\n"
        "lagging   Publishers have stopped waiting for it.\n"
        "losing    It has lost messages during the interval, or may have.\n\n"
        "After a single measurement, the exit status is 1 if a peer did not answer.");

    command = add("doctor", "Check the ring, certificates, disk space, storage and deliveries",
                  [this] { arguments_.command = doctor_; });
    command.flag("--strict", doctor_.strict, "Exit with status 1 on warnings, too");
    command.footer(
        "The daemon connects to up to 32 neighbours and seeds, and asks each to connect back.\n"
        "Each problem comes with a remedy. The exit status is 1 if there is an error.");

    command = add("ring", "List every peer of the cluster, in id order",
                  [this] { arguments_.command = ring_; });
    command
        .option("--forget", ring_.forget,
                "Stop reporting these failed peers, which are dead for good")
        .value_name("NAME");

    command = add("route", "Show the route to a key", [this] { finish_route(); });
    command.footer("Give one of KEY, --name and --group.");
    command.option("key", key_, "Up to 40 hexadecimal digits, padded with zeros").value_name("KEY");
    command.option("--name", route_.name, "The key is the hash of this text").value_name("TEXT");
    command.option("--group", route_.group, "The key is the id of this group").value_name("GROUP");

    add("peers", "Show the version and resource use of every peer", [this] {
      arguments_.command = PeersCommand{};
    }).footer("The exit status is 1 if a peer did not answer.");

    section("Administration");
    command = add("token", "Generate a secret token for access lists or API clients",
                  [this] { arguments_.command = token_; });
    command.option("file", token_.file, "Print the public key of the token in this file instead")
        .value_name("FILE");
    command
        .option("--rights", token_.rights,
                "Print a line for --http-token-file or --nats-token-file: watch, work, inspect, "
                "publish, queue, admin, subscribe or read, each alone or as RIGHT:PATTERN")
        .value_name("RIGHT,...")
        .repeatable();
    command.footer(
        "(umask 077; canopy token --rights watch,work:jobs >> tokens)\n"
        "(umask 077; canopy token > secret)\n"
        "canopy create prices --allow-join token:secret\n"
        "canopy join prices --token-file secret");

    add_ca_commands(add("ca", "Create and revoke certificates for TLS between peers",
                        [this] { arguments_.command = ca_; }),
                    ca_);

    command =
        add("call", "Run one of the daemon's administrative verbs, and print its JSON", [this] {
          if (!call_.group.empty()) parse_group(call_.group);
          call_.group_token = presented_token(token_file_);
          arguments_.command = call_;
        });
    command
        .option("verb", call_.verb,
                "Such as members, access or commit; an unknown verb lists them all")
        .required()
        .value_name("VERB");
    command.option("group", call_.group, "NAME or NAME@CREATOR").value_name("GROUP");
    command.option("--set", call_.parameters, "A parameter of the verb")
        .repeatable()
        .value_name("NAME=VALUE");
    add_token_option(command, token_file_);

    command = add("backup", "Copy the running daemon's queues, created groups and identity",
                  [this] { arguments_.command = backup_; });
    command.option("directory", backup_.directory, "A new or empty directory")
        .required()
        .value_name("DIR");
    command.footer(
        "The copy is consistent, and holds everything that was acknowledged before the command\n"
        "began. To restore it, start canopyd with the same --name and with --data DIR.");

    add("shutdown", "Shut the daemon down gracefully",
        [this] { arguments_.command = ShutdownCommand{}; });
  }

 private:
  std::string read_interval(const std::string& text) {
    std::optional<Duration> given = parse_duration(text);
    if (!given) given = parse_duration(text + "s");
    if (!given || *given < std::chrono::seconds(1) || *given > std::chrono::seconds(20))
      return "'" + text + "' is not allowed: give a duration from 1s to 20s";
    top_.interval = *given;
    return "";
  }

  void finish_top() {
    if (top_.once && top_.watch) throw UsageError("top: give one of --once and --watch");
    const std::string_view problem =
        top_.pattern.empty() ? "" : pattern_error(parse_group(top_.pattern).name);
    if (!problem.empty())
      throw UsageError(fmt::format("top: invalid pattern '{}': {}", top_.pattern, problem));
    top_.token = presented_token(token_file_);
    arguments_.command = top_;
  }

  void finish_route() {
    const int given = (key_.empty() ? 0 : 1) + (route_.name ? 1 : 0) + (route_.group ? 1 : 0);
    if (route_.group) parse_group(*route_.group);
    if (given != 1) throw UsageError("route: give one of KEY, --name TEXT and --group GROUP");
    if (!key_.empty()) {
      route_.key = Id::from_hex(key_);
      if (!route_.key) {
        throw UsageError(
            fmt::format("route: '{}' is not a key of 1 to 40 hexadecimal digits: use --name or "
                        "--group for names",
                        key_));
      }
    }
    arguments_.command = route_;
  }

  std::string key_;
  StatusCommand status_;
  TopCommand top_;
  DoctorCommand doctor_;
  RingCommand ring_;
  RouteCommand route_;
  TokenCommand token_;
  CaCommand ca_;
  CallCommand call_;
  BackupCommand backup_;
};

}  // namespace

std::unique_ptr<CommandSet> cluster_commands(cli::Command line, Arguments& arguments) {
  return std::make_unique<ClusterCommands>(line, arguments);
}

}  // namespace canopy::tools
