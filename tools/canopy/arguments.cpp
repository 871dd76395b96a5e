#include "canopy/arguments.hpp"

#include <canopy/message.hpp>

#include "base/number.hpp"
#include "base/options/option_value.hpp"
#include "base/text.hpp"
#include "canopy/failure.hpp"
#include "canopy/options/command_set.hpp"
#include "canopy/remote/server_arguments.hpp"
#include "clients/control/control_path.hpp"

namespace canopy::tools {

namespace {

constexpr const char* summary =
    "canopy: subscribe, publish, use queues and inspect a Canopy cluster\n"
    "through the local canopyd daemon";

constexpr const char* examples =
    "A group is named NAME or NAME@CREATOR. A plain NAME means the same group on every\n"
    "peer of the cluster.\n\n"
    "Examples:\n"
    "  canopy join prices                      print what arrives, until Ctrl-C\n"
    "  canopy join prices --count 1 --json     wait for one message, as JSON\n"
    "  canopy join prices --last --count 1     print the latest message and exit\n"
    "  canopy publish prices 'ACME 12.50'\n"
    "  canopy publish jobs 'resize 17.png' --to-one  deliver to one subscriber\n"
    "  canopy request upper 'hello'            ask a member, and print its reply\n"
    "  tail -f app.log | canopy publish logs - --lines --allow-empty\n"
    "  canopy file send models ./weights       copy a directory to every receiver\n"
    "  canopy tree prices --dot | dot -Tsvg > prices.svg\n"
    "  canopy create prices --allow-publish peer:a\n"
    "  canopy route --name order-4711          show the route to a key\n"
    "  canopy queue send jobs 'resize 17.png'  canopy queue --help shows more\n"
    "  canopy bridge add prices jobs           copy a group's messages into a queue\n"
    "  canopy --control /tmp/a.sock status     use another daemon\n"
    "  canopy --server https://a:7480 doctor   use a daemon on another machine\n\n"
    "Exit status: 0 success, 1 failure, 2 usage error. With --json, a failure also prints\n"
    "{\"error\": {\"code\": C, \"message\": TEXT}} on standard output. C is a number for daemon\n"
    "errors, the AWS error name for queue errors, and absent otherwise. join reports the\n"
    "failure of a group as an event.\n";

// What is wrong with a --timeout. A third of a year is longer than anybody
// waits, and can be added to any time.
std::string seconds(const std::string& text) {
  if (const auto value = read_decimal<double>(text); value >= 0.001 && value <= 1e7) return "";
  return "'" + text + "' is not a valid time: give seconds, from 0.001 to 10000000";
}

// A plain number means seconds, as for --timeout.
std::string read_reconnect(const std::string& text, Duration& window) {
  constexpr Duration forever = std::chrono::years(100);
  std::optional<Duration> given = text == "forever" ? forever : parse_duration(text);
  if (!given) given = parse_duration(text + "s");
  if (!given) return "'" + text + "' is not allowed: give a duration such as 30s, forever, or 0";
  window = std::min(*given, forever);
  return "";
}

bool needs_daemon(const Command& command) {
  return !std::holds_alternative<CaCommand>(command) &&
         !std::holds_alternative<TokenCommand>(command);
}

class Parser {
 public:
  Parser() : line_("canopy", summary, "Print the version") {
    line_.footer(examples);
    line_.require_command();
    line_
        .option(
            "--control", arguments_.control,
            "Socket of the daemon (default CANOPY_CONTROL, or " + node::find_control_path() + ")")
        .value_name("SOCKET");
    server_.declare(line_);
    line_.flag("--json", arguments_.json, "Print JSON, one object per line");
    line_
        .option("--timeout", timeout_,
                "Timeout in seconds, or as 500ms or 2min (default 30; none for join)")
        .time_in(std::chrono::seconds(1))
        .check(seconds)
        .value_name("DURATION");
    line_
        .option_read_by(
            "--reconnect",
            [this](const std::string& text) { return read_reconnect(text, arguments_.reconnect); },
            "How long a running command waits for the daemon to restart (default 10s; 0 for never)")
        .value_name("DURATION|forever");
    for (const auto declare :
         {message_commands, group_commands, gateway_commands, cluster_commands})
      sets_.push_back(declare(line_, arguments_));
    line_.add_help_command().list_under("Help");
  }

  std::optional<Arguments> parse(int argc, const char* const* argv) {
    try {
      if (!line_.parse(argc, argv)) return std::nullopt;
    } catch (const cli::Mistake& mistake) {
      throw UsageError(mistake.what());
    }
    if (needs_daemon(arguments_.command)) arguments_.server = server_.resolve(arguments_.control);
    if (arguments_.control.empty()) arguments_.control = node::find_control_path();
    if (timeout_ > 0)
      arguments_.timeout = Duration(static_cast<std::int64_t>(timeout_ * 1'000'000));
    return arguments_;
  }

 private:
  cli::CommandLine line_;
  ServerArguments server_;
  Arguments arguments_;
  double timeout_ = 0;
  std::vector<std::unique_ptr<CommandSet>> sets_;
};

}  // namespace

std::optional<Arguments> parse_arguments(int argc, const char* const* argv) {
  return Parser().parse(argc, argv);
}

wire::GroupName parse_group(const std::string& text) {
  GroupName group = GroupName::parse(text);
  const bool creator_missing = group.creator.empty() && text.ends_with('@');
  if (!is_valid_name(group.name) || creator_missing ||
      (!group.creator.empty() && !is_valid_name(group.creator))) {
    throw UsageError("'" + text +
                     "' is not a valid group name: give NAME or NAME@CREATOR, each of 1 to 255 "
                     "bytes of printable text");
  }
  return {std::move(group.name), std::move(group.creator)};
}

}  // namespace canopy::tools
