#include "canopy/queues/bridge_arguments.hpp"

#include <canopy/pattern.hpp>

namespace canopy::tools {

namespace {

constexpr const char* bridge_footer =
    "A bridge copies each message of a group into a queue. The daemon needs a gateway, and\n"
    "stores its bridges with its queues: canopyd --gateway 127.0.0.1:9324 --data DIR.\n\n"
    "GROUP is NAME or NAME@CREATOR. QUEUE is a queue name or URL. To feed a topic instead,\n"
    "give topic:NAME or the topic's ARN.\n\n"
    "Examples:\n"
    "  canopy queue create jobs\n"
    "  canopy bridge add prices jobs\n"
    "  canopy publish prices 'ACME 12.50' --header source=nyse\n"
    "  canopy queue receive jobs --wait 20 --delete\n"
    "  canopy bridge list                          show delivery and loss counters\n"
    "  canopy bridge remove prices jobs\n\n"
    "A message has the attributes canopy.group, canopy.publisher, canopy.incarnation and\n"
    "canopy.sequence, and the publisher's headers as far as Amazon's rules allow. A body that\n"
    "is empty or not text is base64-encoded, with canopy.encoding=base64.\n";

constexpr const char* add_footer =
    "Prints \"bridged\" once the bridge is stored and subscribed. Adding an existing bridge\n"
    "changes nothing. On a FIFO queue each publishing daemon gets its own message group.\n"
    "With --by-key each key does, whichever daemons its messages come from.";

constexpr const char* remove_footer =
    "The bridge first stores its backlog. The queue and its messages stay. Deleting the queue\n"
    "removes its bridges, too.";

constexpr const char* list_footer =
    "SENT        messages written to the queue\n"
    "DUPLICATES  repeated messages that were discarded\n"
    "LATE        messages discarded because they were too old to check for duplicates\n"
    "UNSEEN      gaps in publishers' sequence numbers. Includes messages sent to other groups,\n"
    "            so it is not a count of losses.\n"
    "LOST        messages of this group that the bridge missed, also while it was stopped.\n"
    "            A root failure counts as 1. Alert on this counter.\n"
    "REFUSED     payloads above the queue's MaximumMessageSize; the daemon's log names them\n"
    "BACKLOG     messages that still wait for the queue or topic\n"
    "Counters survive restarts. --json also counts base64-encoded bodies (encoded) and\n"
    "headers that could not become attributes (headers_left_out).";

}  // namespace

class BridgeParser::Words {
 public:
  explicit Words(cli::Command bridge) : bridge_(bridge) {
    bridge.require_command();
    bridge.footer(bridge_footer);
    cli::Command subscribe = add("add", "Subscribe a queue to a group", add_footer, add_);
    add_names(subscribe, add_);
    subscribe.flag("--by-key", add_.by_key,
                   "In a FIFO queue or topic, a message's --key is its message group");
    subscribe
        .option("--token-file", add_.token_file,
                "With --server, a token that may join the group (default: that in CANOPY_TOKEN)")
        .value_name("FILE");
    add("list", "List bridges and their counters", list_footer, list_).also_called("ls");
    cli::Command remove =
        add("remove", "End a queue's subscription to a group", remove_footer, remove_);
    remove.also_called("rm");
    add_names(remove, remove_);
  }

  BridgeCommand command() const { return command_; }

 private:
  template <class What>
  cli::Command add(const char* name, const char* help, const char* footer, const What& what) {
    cli::Command command = bridge_.command(name, help);
    command.take_options_of_parent();
    command.footer(footer);
    command.action([this, &what] { command_.what = what; });
    return command;
  }
  template <class What>
  static void add_names(cli::Command command, What& what) {
    command.option("group", what.group, "NAME or NAME@CREATOR").required().value_name("GROUP");
    command.option("queue", what.queue, "Name or URL, or topic:NAME")
        .required()
        .value_name("QUEUE");
    command
        .option("--filter", what.filter,
                "Of a durable group with --subjects, only the names that match")
        .check([](const std::string& text) { return std::string(pattern_error(text)); })
        .value_name("PATTERN");
  }

  cli::Command bridge_;
  BridgeAdd add_;
  BridgeList list_;
  BridgeRemove remove_;
  BridgeCommand command_;
};

BridgeParser::BridgeParser(cli::Command bridge) : words_(std::make_unique<Words>(bridge)) {}
BridgeParser::~BridgeParser() = default;

BridgeCommand BridgeParser::command() const { return words_->command(); }

}  // namespace canopy::tools
