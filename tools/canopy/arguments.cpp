#include "canopy/arguments.hpp"

#include <functional>
#include <system_error>
#include <utility>

#include <fmt/format.h>

#include <canopy/message.hpp>
#include <canopy/pattern.hpp>

#include "base/list_text.hpp"
#include "base/number.hpp"
#include "base/options/option_value.hpp"
#include "base/text.hpp"
#include "canopy/durable/retention.hpp"
#include "canopy/failure.hpp"
#include "canopy/files/file_commands.hpp"
#include "canopy/header_arguments.hpp"
#include "canopy/output.hpp"
#include "canopy/queues/storage_arguments.hpp"
#include "canopy/remote/server_arguments.hpp"
#include "clients/control/control_path.hpp"
#include "common/cli.hpp"
#include "common/whole_number.hpp"
#include "overlay/node/convert/replay_text.hpp"
#include "overlay/wire/log_labels.hpp"

namespace canopy::tools {

GroupCommand::Run declare_history(cli::Command command);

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

std::string ack_mode(const std::string& text) {
  return text == "none" || text == "root" || text == "members"
             ? ""
             : "'" + text + "' is not allowed: give none, root or members";
}

std::string group_mode(const std::string& text) {
  return text == "best-effort" || text == "ordered" || text == "durable"
             ? ""
             : "'" + text + "' is not allowed: give best-effort, ordered or durable";
}

std::optional<FlowPolicy> parse_flow(const std::string& text) {
  if (text == "auto") return FlowPolicy::automatic;
  if (text == "wait") return FlowPolicy::wait;
  if (text == "drop") return FlowPolicy::drop;
  return std::nullopt;
}

std::string subscriber_flow(const std::string& text) {
  return parse_flow(text) ? "" : "'" + text + "' is not allowed: give auto, wait or drop";
}

std::string group_flow(const std::string& text) {
  return text == "auto" || text == "drop" ? "" : "'" + text + "' is not allowed: give auto or drop";
}

std::string subscriber_name(const std::string& text) {
  return is_valid_name(text) ? "" : "give 1 to 255 bytes of printable text";
}

template <class Value>
cli::Check parse_into(std::optional<Value>& value, std::optional<Value> (*parse)(std::string_view),
                      std::string_view forms) {
  return [&value, parse, forms](const std::string& text) {
    value = parse(text);
    return value ? "" : fmt::format("'{}' is not allowed: give {}", text, forms);
  };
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
    line_.option("--timeout", timeout_, "Timeout in seconds (default 30; none for join)")
        .check(seconds)
        .value_name("S");
    line_
        .option_read_by(
            "--reconnect",
            [this](const std::string& text) { return read_reconnect(text, arguments_.reconnect); },
            "How long a running command waits for the daemon to restart (default 10s; 0 for never)")
        .value_name("DURATION|forever");
    add_looking();
    add_messages();
    add_access();
    add_ca_commands(add("ca", "Create and revoke certificates for TLS between peers",
                        [this] { arguments_.command = ca_; }),
                    ca_);
    queue_.emplace(add("queue", "Work with the queues of the daemon's gateway",
                       [this] { arguments_.command = queue_->command(); }));
    declare_storage_commands(add("storage", "Show and change where queues are stored",
                                 [this] {
                                   arguments_.command = QueueCommand{{}, {}, storage_};
                                 }),
                             storage_);
    declare_topic_commands(add("topic", "Work with the topics of the daemon's gateway",
                               [this] { arguments_.command = topic_; }),
                           topic_);
    bridge_.emplace(add("bridge", "Subscribe queues to groups", [this] { finish_bridge(); }));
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
  cli::Command add(const char* name, const char* help, const std::function<void()>& finish,
                   std::optional<cli::Command> parent = {}) {
    cli::Command command = (parent ? *parent : line_).command(name, help);
    command.take_options_of_parent();
    command.footer("");
    command.action(finish);
    return command;
  }

  void add_looking() {
    cli::Command command = add("status", "Show the daemon and its place in the ring",
                               [this] { arguments_.command = status_; });
    command.flag("--counters", status_.counters, "Show all counters as well");

    command = add("doctor", "Check the ring, certificates, disk space, storage and deliveries",
                  [this] { arguments_.command = doctor_; });
    command.flag("--strict", doctor_.strict, "Exit with status 1 on warnings, too");
    command.footer(
        "The daemon connects to up to 32 neighbours and seeds, and asks each to connect back.\n"
        "Each problem comes with a remedy. The exit status is 1 if there is an error.");

    command = add("ring", "List every peer of the cluster, in id order",
                  [this] { arguments_.command = ring_; });
    command
        .option("--forget", ring_.forget, "Stop reporting this failed peer, which is dead for good")
        .value_name("NAME");

    command = add("route", "Show the route to a key", [this] { finish_route(); });
    command.footer("Give one of KEY, --name and --group.");
    command.option("key", key_, "Up to 40 hexadecimal digits, padded with zeros").value_name("KEY");
    command.option("--name", route_.name, "The key is the hash of this text").value_name("TEXT");
    command.option("--group", route_.group, "The key is the id of this group").value_name("GROUP");

    add("peers", "Show the version and resource use of every peer", [this] {
      arguments_.command = PeersCommand{};
    }).footer("The exit status is 1 if a peer did not answer.");

    command = add("groups", "List the daemon's groups, or with --all the cluster's", [this] {
      if (groups_.all) groups_.token = presented_token(token_file_);
      arguments_.command = groups_;
    });
    command.option("prefix", groups_.prefix, "List only the names that begin like this")
        .value_name("PREFIX");
    command.flag("--all", groups_.all, "List every created group, with the size of durable ones");
    add_token_option(command, token_file_);
    command.footer(
        "Without --all, it lists the groups that the daemon subscribes to, forwards or is the\n"
        "root of. With --all, the exit status is 1 if the list is incomplete. The size and the\n"
        "consumers of a durable group need the right to join it.");

    command = add("tree", "Draw a group's multicast tree, with members marked *",
                  [this] { finish_tree(); });
    add_group(command, tree_.group);
    add_token_option(command, token_file_);
    command.flag("--dot", tree_.dot, "Print in Graphviz DOT format");
    command.footer(
        "Shows each peer's depth, its measured round trips to its parent and from the root,\n"
        "and whether it only forwards. Needs the same rights as `canopy members`.\n"
        "\n"
        "A busy group has a relay plan: its data is cut into stripes, which travel over trees\n"
        "of their own. These are shown below the multicast tree, with one line for each peer\n"
        "that sends the stripe. Its arrow points to the peers that get it. A [zone] marks\n"
        "where it enters another zone. Then follow the copies of the stream that each peer\n"
        "sends, the zones, and the peers outside the plan, which get everything from their\n"
        "parent in the multicast tree. A source shown as ? changed or could not be read.\n"
        "\n"
        "--json gives `stripes` (0 without a plan), and each peer's `copies` and `sources`: a\n"
        "peer id or null for each stripe, or an empty list for the root and outside the plan.\n"
        "--dot gives each stripe a colour, and then draws the multicast tree dotted.");

    command = add("members", "Count the members of a group", [this] {
      parse_group(members_.group);
      members_.token = presented_token(token_file_);
      arguments_.command = members_;
    });
    add_group(command, members_.group);
    add_token_option(command, token_file_);
    command.flag("--watch", members_.watch, "Poll every second and print each change");
    command.footer(
        "A member is a daemon with at least one subscriber. The count is marked \"about\" for a\n"
        "few seconds after the tree changes shape, and for a minute after a peer is lost.\n"
        "If joining is restricted, you need the right to join, or to be listed as a publisher\n"
        "or manager. Use `canopy join --presence` to follow arrivals and departures.");

    add_group_command("history", "Show a durable group's stored range, limits and consumers",
                      declare_history);
    add_group_command("retention", "Change how long and how much a durable group keeps",
                      declare_retention);
    add_group_command("purge", "Remove a durable group's messages, and keep its consumers",
                      declare_purge);

    command = add("file", "Send files and directories to many hosts", [] {});
    command.require_command();
    add_group_command("send", "Send files and directories to a group's receivers",
                      declare_file_send, command);
    add_group_command("receive", "Receive a group's files into a directory", declare_file_receive,
                      command);
    add_group_command("status", "Show which receivers have the latest transfers",
                      declare_file_status, command);
    add_group_command("activate", "Return all receivers to a version that they keep",
                      declare_file_activate, command);
    add_group_command("withdraw", "Stop receivers from fetching or repairing a transfer",
                      declare_file_withdraw, command);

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

  void add_messages() {
    cli::Command command = add("create", "Create a group with a delivery mode and an access list",
                               [this] { finish_create(); });
    add_group(command, create_.group);
    command.option("--mode", mode_, "Delivery mode (default best-effort)")
        .check(group_mode)
        .value_name("best-effort|ordered|durable");
    command
        .option_read_by("--max-age", parse_into(create_.max_age, node::parse_age, node::age_forms),
                        "How long a durable group keeps messages (default 7d; 0 for no limit)")
        .value_name("DURATION");
    command
        .option_read_by("--max-size",
                        parse_into(create_.max_size, parse_byte_size, node::size_forms),
                        "How much a durable group keeps (default 0, no limit)")
        .value_name("SIZE");
    command
        .option("--subjects", subjects_,
                "A durable group also stores the names that match; repeatable")
        .repeatable()
        .value_name("PATTERN,...");
    command.option("--flow", flow_, "With drop, no subscriber can slow this group's publishers")
        .check(group_flow)
        .value_name("auto|drop");
    add_allow_options(command, create_.access);
    add_token_option(command, token_file_);
    command.footer(
        std::string(
            "best-effort  Messages may be lost while the tree is being repaired.\n"
            "ordered      All subscribers get the same messages in the same order. Missing "
            "messages\n"
            "             are retransmitted, or reported as a gap.\n"
            "durable      Ordered, and stored for replay by a gateway with --data or --storage.\n\n"
            "By default anyone may publish and join, and this daemon manages the group.\n") +
        who_footer);

    command = add("join", "Subscribe to groups and print their messages until Ctrl-C",
                  [this] { finish_join(); });
    command.also_called("subscribe");
    command.also_called("sub");
    command.option("groups", join_.groups, "One or more groups, as NAME or NAME@CREATOR")
        .required()
        .value_name("GROUP");
    command.flag("--pattern", join_.pattern, "Treat the names as patterns, such as 'orders.*'");
    command
        .option("--queue-group", join_.queue_group,
                "Share the messages with the other subscribers that give this name")
        .check(subscriber_name)
        .value_name("NAME");
    command.flag("--no-positions", join_.no_positions,
                 "Get messages straight from their publishers; losses are then not counted");
    command.option("--count", join_.count, "Exit after this many messages")
        .check(counting_number)
        .value_name("N");
    add_raw_options(command, join_.raw);
    command
        .option_read_by("--from",
                        parse_into(join_.from, ReplayStart::parse, node::replay_start_forms),
                        "Replay a durable group from here, then continue live")
        .value_name("earliest|POSITION|TIME");
    command
        .option("--consumer", join_.consumer,
                "Store the position in a durable group under this name, and resume from it")
        .check(subscriber_name)
        .value_name("NAME");
    command
        .option("--filter", join_.filter,
                "Of a durable group with --subjects, take only the names that match")
        .check([](const std::string& text) { return std::string(pattern_error(text)); })
        .value_name("PATTERN");
    command.flag("--until-end", join_.until_end,
                 "Exit after the last message that a durable group has stored now");
    command
        .option_read_by(
            "--exec",
            [this](const std::string& text) -> std::string {
              join_.exec = text;
              return text.empty() ? "give a shell command" : "";
            },
            "Run this for each message, and commit --consumer after it has succeeded")
        .value_name("COMMAND");
    command.flag("--last", join_.last, "Print the group's most recent message first");
    command.flag("--presence", join_.presence, "Report arrivals and departures on standard error");
    add_token_option(command, token_file_);
    command.flag("--no-anycast", join_.no_anycast, "Do not accept --to-one messages");
    command
        .option("--prefetch", join_.prefetch,
                "Hold at most this many unread --to-one or --queue-group messages")
        .check(counting_number)
        .value_name("N");
    command.option("--flow", flow_, "What happens when the output is read too slowly")
        .check(subscriber_flow)
        .value_name("auto|wait|drop");
    command.flag("--fail-on-loss", join_.fail_on_loss,
                 "Exit with status 1 if a message may have been lost");
    command
        .option("--name", join_.name,
                "Name in logs and `canopy tree`; in a queue group, it keeps the worker's keys")
        .check(subscriber_name)
        .value_name("TEXT");
    command.footer(
        "Each message is printed as one line, with control characters and binary data escaped.\n"
        "--raw and --json keep the exact bytes.\n\n"
        "In a pattern, * matches one dot-separated segment, and a final > matches one or more.\n"
        "Each line starts with the group's name and a tab.\n\n"
        "--exec gives the payload on standard input, and CANOPY_GROUP, CANOPY_POSITION and\n"
        "CANOPY_HEADER_KEY in the environment. If the command fails, join exits with status 1.\n\n"
        "If the daemon restarts, the command resumes or reports what it missed. It waits for 10 s\n"
        "unless --reconnect DURATION|forever is given.\n\n"
        "--flow auto  Publishers wait while this command takes at least 256 KiB per 2 s. Below\n"
        "             that it is lagging, and loses messages. This is the daemon's default.\n"
        "--flow wait  Publishers wait unless it takes nothing for 30 s.\n"
        "--flow drop  Publishers never wait. It loses the oldest messages and reports that.\n\n"
        "\"joined\" on standard error means that the subscription is active. Missed messages are\n"
        "reported as a gap in an ordered group, and as a count in a best-effort group. With\n"
        "--json these are events; a gap whose \"last\" is null has no known end.\n\n"
        "--presence prints lines such as \"3 members (+1: b)\", at most once a second.\n\n"
        "--last --count 1 prints the current value and exits. If there is none, it reports \"no\n"
        "message yet\" (the event no_last) and waits for the first message.\n\n"
        "The exit status is 1 if --timeout expires before --count messages have arrived.");

    command =
        add("publish", "Send a message to the members of a group", [this] { finish_publish(); });
    command.also_called("pub");
    add_group(command, publish_.group);
    text_ = command.option("text", publish_.text, "The message, or - for standard input")
                .value_name("TEXT");
    command.flag("--lines", publish_.lines, "Send each line of standard input as a message");
    command.flag("--allow-empty", publish_.allow_empty,
                 "If the group has no subscribers, discard messages instead of failing");
    command.flag("--require-storage", publish_.require_storage,
                 "Fail unless a durable group has stored the message");
    command.option("--header", headers_, "A header for each message; repeatable")
        .value_name("KEY=VALUE")
        .repeatable();
    command
        .option("--key", publish_.key,
                "Messages with one key go to the same member of each queue group")
        .check(subscriber_name)
        .value_name("TEXT");
    command.option("--id", publish_.id, "A durable group stores the message with this id only once")
        .check([](const std::string& text) {
          return text.empty() || text.size() > wire::publish_id_bytes_max ? "give 1 to 1024 bytes"
                                                                          : "";
        })
        .value_name("ID");
    command.option("--ack", ack_, "Acknowledgement to wait for (default root)")
        .check(ack_mode)
        .value_name("none|root|members");
    command
        .option("--require", publish_.require,
                "Fail if fewer members confirm; implies --ack members")
        .check(counting_number)
        .value_name("N");
    add_token_option(command, token_file_);
    command.flag("--to-one", publish_.to_one, "Deliver to one subscriber and print its peer");
    command.flag("--wait", publish_.wait, "With --to-one: wait for a free subscriber");
    command.footer(
        "--ack members waits until every member confirms the message, for at most 10 s (25 s with\n"
        "canopyd --profile wan, or just under --timeout). It prints the number of confirmations\n"
        "and names subtrees that did not answer or were lost in the last minute. The exit status\n"
        "is 0 if the root has the message, unless fewer than --require members confirmed it.\n\n"
        "--lines sends batches, and reads its input only as fast as the subscribers take them.\n"
        "That wait does not count towards --timeout. Lines over the root's rate limit (canopyd\n"
        "--limit-publish-messages) are retried in order, until none has been accepted for\n"
        "--timeout (30 s). On failure it lists the lines that were not published, unconfirmed\n"
        "or unread, and exits with status 1. If the daemon restarts within --reconnect (10 s),\n"
        "unconfirmed lines are sent again, and a durable group stores each of them once.\n\n"
        "A durable group remembers an --id for 10 minutes. With --lines, the id names the whole\n"
        "input, so running the command again stores only the lines that are missing.\n\n"
        "--to-one sends each message to one subscriber. Equally near subscribers take turns, and\n"
        "one with a backlog is passed over. The status is 1 if none has room; --wait retries "
        "until\n"
        "--timeout (5 s). The message is lost if its receiver's daemon crashes, and may be\n"
        "delivered twice if the acknowledgement is lost.");

    request_.emplace(
        add("request", "Send a request to one or all responders and print the replies",
            [this] { finish_request(); }),
        add("reply", "Join a group and reply to requests", [this] { finish_reply(); }));
  }

  void add_access() {
    cli::Command command = add("access", "Show or change the access list of a created group",
                               [this] { finish_access(); });
    add_group(command, access_.group);
    add_allow_options(command, access_.changes);
    add_deny_options(command, access_.changes);
    add_token_option(command, token_file_);
    command.footer(
        std::string("Without options, prints the list. Changing it needs the right to manage.\n") +
        who_footer);

    command = add("delete", "Delete a created group and end its subscriptions",
                  [this] { finish_delete(); });
    add_group(command, delete_.group);
    add_token_option(command, token_file_);
    command.footer(
        "Needs the right to manage. The group cannot be joined until it is created again.");

    command = add("token", "Generate a secret token for access lists or API clients",
                  [this] { arguments_.command = token_; });
    command.option("file", token_.file, "Print the public key of the token in this file instead")
        .value_name("FILE");
    command
        .option("--rights", token_.rights,
                "Print a line for --http-token-file or --nats-token-file: watch, work, inspect, "
                "publish, admin, subscribe or read, each alone or as RIGHT:PATTERN")
        .value_name("RIGHT,...")
        .repeatable();
    command.footer(
        "(umask 077; canopy token --rights watch,work:jobs >> tokens)\n"
        "(umask 077; canopy token > secret)\n"
        "canopy create prices --allow-join token:secret\n"
        "canopy join prices --token-file secret");
  }

  void add_group_command(const char* name, const char* help,
                         GroupCommand::Run (*declare)(cli::Command),
                         std::optional<cli::Command> parent = {}) {
    const auto given = std::make_shared<GroupCommand>();
    const auto finish = [this, given] {
      parse_group(given->group);
      given->token = presented_token(token_file_);
      arguments_.command = *given;
    };
    const cli::Command command = add(name, help, finish, parent);
    add_group(command, given->group);
    add_token_option(command, token_file_);
    given->run = declare(command);
  }

  static void add_group(cli::Command command, std::string& group) {
    command.option("group", group, "NAME or NAME@CREATOR").required().value_name("GROUP");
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

  // Groups are looked at here, so that a mistake shows before a daemon is asked.
  void finish_tree() {
    parse_group(tree_.group);
    if (arguments_.json && tree_.dot) throw UsageError("tree: give one of --json and --dot");
    tree_.token = presented_token(token_file_);
    arguments_.command = tree_;
  }

  void finish_bridge() {
    const BridgeCommand command = bridge_->command();
    std::visit(
        [](const auto& what) {
          if constexpr (requires { what.group; }) parse_group(what.group);
        },
        command.what);
    arguments_.command = command;
  }

  void finish_request() {
    const RequestCommand command = request_->request();
    parse_group(command.group);
    arguments_.command = command;
  }

  void finish_reply() {
    const ReplyCommand command = request_->reply();
    parse_group(command.group);
    arguments_.command = command;
  }

  void finish_create() {
    parse_group(create_.group);
    if (mode_ == "ordered") create_.mode = wire::GroupMode::ordered;
    if (mode_ == "durable") create_.mode = wire::GroupMode::durable;
    if (mode_ != "durable" && (create_.max_age || create_.max_size))
      throw UsageError("create: --max-age and --max-size need --mode durable");
    if (mode_ != "durable" && !subjects_.empty())
      throw UsageError("create: --subjects needs --mode durable");
    for (const std::string& list : subjects_)
      if (const std::string problem = node::add_subjects(list, create_.subjects); !problem.empty())
        throw UsageError("create: invalid --subjects '" + list + "': " + problem);
    warn_about("--subjects", subjects_warning(create_.subjects));
    create_.flow = parse_flow(flow_);
    check(create_.access);
    create_.token = presented_token(token_file_);
    arguments_.command = create_;
  }

  void finish_access() {
    parse_group(access_.group);
    check(access_.changes);
    access_.token = presented_token(token_file_);
    arguments_.command = access_;
  }

  void finish_delete() {
    parse_group(delete_.group);
    delete_.token = presented_token(token_file_);
    arguments_.command = delete_;
  }

  void finish_join() {
    for (const std::string& group : join_.groups) {
      const std::string_view error = pattern_error(parse_group(group).name);
      if (join_.pattern && !error.empty())
        throw UsageError("join: invalid pattern '" + group + "': " + std::string(error));
      if (group.find_first_of(",;") != std::string::npos)
        warn_about("join", name_warning(group, "name", "give several as separate arguments"));
    }
    if (join_.no_positions && (join_.last || join_.from || !join_.consumer.empty()))
      throw UsageError("join: --last, --from and --consumer cannot be used with --no-positions");
    const bool shares = !join_.queue_group.empty();
    if (shares && (join_.last || join_.presence || join_.from || !join_.consumer.empty()))
      throw UsageError(
          "join: --last, --presence, --from and --consumer cannot be used with --queue-group");
    if (join_.pattern && (join_.last || join_.presence || (join_.prefetch != 0 && !shares)))
      throw UsageError("join: --last, --presence and --prefetch cannot be used with --pattern");
    if ((join_.from || !join_.consumer.empty()) && (join_.pattern || join_.last))
      throw UsageError("join: --from and --consumer cannot be used with --pattern or --last");
    if (!join_.filter.empty() && (join_.pattern || shares || join_.last))
      throw UsageError("join: --filter cannot be used with --pattern, --queue-group or --last");
    if (join_.until_end && (join_.pattern || shares))
      throw UsageError("join: --until-end cannot be used with --pattern or --queue-group");
    if (join_.exec && (join_.raw.raw || join_.raw.delimiter))
      throw UsageError("join: --exec always passes the exact bytes: omit --raw and --delimiter");
    join_.token = presented_token(token_file_);
    join_.flow = parse_flow(flow_);
    arguments_.command = join_;
  }

  void finish_publish() {
    parse_group(publish_.group);
    if (ack_.empty() && publish_.require != 0) ack_ = "members";
    if (ack_ != "members" && publish_.require != 0)
      throw UsageError("publish: --require counts members: give --ack members");
    if (ack_ == "none") publish_.ack = wire::AckMode::none;
    if (ack_ == "members") publish_.ack = wire::AckMode::members;
    if (publish_.lines && publish_.text.empty()) publish_.text = "-";
    if (publish_.lines && publish_.text != "-")
      throw UsageError("publish: --lines reads standard input: give - instead of the text");
    if (publish_.text.empty() && !text_->given())
      throw UsageError("publish: no message: give its text, or - for standard input");
    if (publish_.to_one && (!ack_.empty() || publish_.require != 0))
      throw UsageError("publish: --to-one cannot be combined with --ack or --require");
    if (publish_.to_one && !publish_.key.empty())
      throw UsageError("publish: --key chooses the member of a queue group: leave out --to-one");
    if (publish_.to_one && !publish_.id.empty())
      throw UsageError("publish: --id is for messages that are stored: leave out --to-one");
    if (publish_.allow_empty && (publish_.to_one || publish_.require != 0))
      throw UsageError("publish: --allow-empty cannot be combined with --to-one or --require");
    if (publish_.require_storage && (publish_.to_one || publish_.allow_empty || ack_ == "none"))
      throw UsageError(
          "publish: --require-storage cannot be combined with --to-one, --allow-empty or --ack "
          "none");
    if (publish_.wait && !publish_.to_one) throw UsageError("publish: --wait needs --to-one");
    publish_.headers = parse_headers("publish", headers_);
    publish_.token = presented_token(token_file_);
    arguments_.command = publish_;
  }

  cli::CommandLine line_;
  ServerArguments server_;
  Arguments arguments_;
  GroupsCommand groups_;
  double timeout_ = 0;
  std::string key_;
  std::vector<std::string> headers_;
  std::vector<std::string> subjects_;
  std::string ack_;
  std::string mode_;
  std::string flow_;
  std::string token_file_;
  std::optional<cli::Option> text_;
  StatusCommand status_;
  DoctorCommand doctor_;
  RingCommand ring_;
  CaCommand ca_;
  RouteCommand route_;
  BackupCommand backup_;
  CreateCommand create_;
  JoinCommand join_;
  CallCommand call_;
  PublishCommand publish_;
  AccessCommand access_;
  DeleteCommand delete_;
  TokenCommand token_;
  TreeCommand tree_;
  MembersCommand members_;
  std::optional<RequestParser> request_;
  std::optional<QueueParser> queue_;
  StorageAction storage_;
  TopicCommand topic_;
  std::optional<BridgeParser> bridge_;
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
