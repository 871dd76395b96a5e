// The options of the commands that send and receive messages and files.
#include <unistd.h>

#include <canopy/pattern.hpp>

#include "base/list_text.hpp"
#include "canopy/commands/file/file_commands.hpp"
#include "canopy/failure.hpp"
#include "canopy/header_arguments.hpp"
#include "canopy/input/table_flags.hpp"
#include "canopy/options/command_set.hpp"
#include "canopy/output/output.hpp"
#include "common/whole_number.hpp"
#include "overlay/wire/key_header.hpp"

namespace canopy::tools {
namespace {

class MessageCommands final : public CommandSet {
 public:
  MessageCommands(cli::Command line, Arguments& arguments) : CommandSet(line, arguments) {
    section("Messages");
    cli::Command command = add("join", "Subscribe to groups and print their messages until Ctrl-C",
                               [this] { finish_join(); });
    command.also_called("subscribe");
    command.also_called("sub");
    command.option("groups", join_.groups, "One or more groups, as NAME or NAME@CREATOR")
        .required()
        .value_name("GROUP");
    join_flags_.add_to(command);
    command.option("--count", join_.count, "Exit after this many messages")
        .check(counting_number)
        .value_name("N");
    add_raw_options(command, join_.raw);
    command
        .option_read_by(
            "--exec",
            [this](const std::string& text) -> std::string {
              join_.exec = text;
              return text.empty() ? "give a shell command" : "";
            },
            "Run this for each message, and commit --consumer after it has succeeded")
        .value_name("COMMAND");
    add_token_option(command, token_file_);
    command.flag("--fail-on-loss", join_.fail_on_loss,
                 "Exit with status 1 if a message may have been lost");
    command.footer(
        "Each message is printed as one line, with control characters and binary data escaped.\n"
        "--raw and --json keep the exact bytes. To pipe JSON: canopy join GROUP --raw | jq .\n\n"
        "In a pattern, * matches one dot-separated segment, and a final > matches one or more.\n"
        "Each line starts with the group's name and a tab.\n\n"
        "--exec gives the payload on standard input, and CANOPY_GROUP, CANOPY_POSITION and\n"
        "CANOPY_HEADER_KEY in the environment. If the command fails, join exits with status 1.\n\n"
        "If the daemon restarts, the command resumes or reports what it missed. It waits for 10 s\n"
        "unless --reconnect DURATION|forever is given.\n\n"
        "--flow auto  Publishers wait while this command takes at least 256 KiB per 2 s. Below\n"
        "             that it is lagging, and loses messages. This is the daemon's default.\n"
        "--flow wait  Publishers wait unless it takes nothing for 30 s while no --exec runs.\n"
        "--flow drop  Publishers never wait. It loses the oldest messages and reports that.\n"
        "A --queue-group member never lags: publishers wait for it, unless it has --flow drop.\n\n"
        "Printing to a terminal, the default is --flow drop, and --to-one messages come only if\n"
        "no other subscriber takes them.\n\n"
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
    command.option("--header", headers_, "A header for each message; repeatable")
        .value_name("KEY=VALUE")
        .repeatable();
    publish_flags_.add_to(command);
    add_token_option(command, token_file_);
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

    section("Files");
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
  }

 private:
  void finish_join() {
    take(clients::read_join(join_flags_));
    for (const std::string& group : join_.groups) {
      const std::string_view error = pattern_error(parse_group(group).name);
      if (join_.pattern && !error.empty())
        throw UsageError("join: invalid pattern '" + group + "': " + std::string(error));
      if (group.find_first_of(",;") != std::string::npos)
        warn_about("join", name_warning(group, "name", "give several as separate arguments"));
    }
    if (join_.exec && (join_.raw.raw || join_.raw.delimiter))
      throw UsageError("join: --exec always passes the exact bytes: omit --raw and --delimiter");
    join_.token = presented_token(token_file_);
    const bool shares = !join_.queue_group.empty();
    // Somebody who only looks at a name must not change what the others get.
    join_.standby = ::isatty(STDOUT_FILENO) != 0 && !join_.exec && !shares && join_.prefetch == 0;
    if (join_.standby && !join_.flow && !join_.fail_on_loss) join_.flow = FlowPolicy::drop;
    arguments_.command = join_;
  }

  void take(const JoinOptions& options) {
    join_.pattern = options.pattern;
    join_.queue_group = options.queue_group;
    join_.at_most_once = options.at_most_once;
    join_.from = options.from;
    join_.consumer = options.consumer;
    join_.filter = options.filter;
    join_.until = options.until;
    join_.until_end = options.until_end;
    join_.last = options.last;
    join_.presence = options.presence;
    join_.prefetch = options.prefetch;
    join_.flow = options.flow;
    join_.name = options.name;
    join_.no_positions = !options.positions;
    join_.no_anycast = !options.accept_anycast || options.until;  // anycasts have no position
  }

  void take(const clients::PublishChoices& chosen) {
    publish_.ack = static_cast<wire::AckMode>(chosen.options.ack);
    publish_.key = chosen.options.key;
    publish_.id = chosen.options.id;
    publish_.require_storage = chosen.options.require_storage;
    publish_.allow_empty = chosen.allow_empty;
    publish_.require = chosen.require;
    publish_.to_one = chosen.to_one;
    publish_.wait = chosen.wait;
  }

  void finish_publish() {
    parse_group(publish_.group);
    take(clients::read_publish(publish_flags_));
    if (publish_.lines && publish_.text.empty()) publish_.text = "-";
    if (publish_.lines && publish_.text != "-")
      throw UsageError("publish: --lines reads standard input: give - instead of the text");
    if (publish_.text.empty() && !text_->given())
      throw UsageError("publish: no message: give its text, or - for standard input");
    publish_.headers = parse_headers("publish", headers_);
    wire::add_key_header(publish_.headers, publish_.key);
    publish_.token = presented_token(token_file_);
    arguments_.command = publish_;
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

  std::vector<std::string> headers_;
  TableFlags join_flags_{"join", clients::GroupCall::join};
  TableFlags publish_flags_{"publish", clients::GroupCall::publish};
  std::optional<cli::Option> text_;
  JoinCommand join_;
  PublishCommand publish_;
  std::optional<RequestParser> request_;
};

}  // namespace

std::unique_ptr<CommandSet> message_commands(cli::Command line, Arguments& arguments) {
  return std::make_unique<MessageCommands>(line, arguments);
}

}  // namespace canopy::tools
