#include "canopy/queues/queue_arguments.hpp"

#include <fmt/format.h>

#include "base/list_text.hpp"
#include "base/options/option_value.hpp"
#include "canopy/failure.hpp"
#include "canopy/output/output.hpp"
#include "common/whole_number.hpp"

namespace canopy::tools {

namespace {

constexpr const char* queue_examples =
    "QUEUE is a queue name or URL. The daemon needs a gateway:\n"
    "canopyd --gateway 127.0.0.1:9324 --data DIR.\n\n"
    "Examples:\n"
    "  canopy queue create jobs --attribute VisibilityTimeout=60\n"
    "  canopy queue send jobs 'resize 17.png' --attribute kind=image\n"
    "  canopy queue receive jobs --wait 20 --delete        wait for the next message\n"
    "  tail -f app.log | canopy queue send logs - --lines\n"
    "  canopy queue receive logs --max 1000 --delete --json > logs.jsonl\n"
    "  canopy queue create orders --fifo --attribute ContentBasedDeduplication=true\n"
    "  canopy queue send orders.fifo 'order 4711' --group customer-12\n"
    "  canopy queue ls                                     list queues and message counts\n"
    "  canopy queue call TagQueue '{\"QueueUrl\": \"/queue/jobs\", \"Tags\": {\"team\": \"a\"}}'\n";

constexpr const char* receive_footer =
    "A message that is not deleted reappears after the visibility timeout. With\n"
    "--delete a message is deleted once it has been printed.\n"
    "Each body is printed on one line, with tabs and line breaks as backslash escapes. Use\n"
    "--json to keep the exact bodies.";

constexpr const char* call_footer =
    "Prints the response unchanged. JSON is the request body from the Amazon SQS API\n"
    "reference. A QueueUrl can be shortened to /queue/NAME.";

// A third of a year, as that of --timeout.
std::string whole_seconds(const std::string& text) {
  const auto value = OptionValue<std::uint64_t>::parse(text);
  if (value && *value <= 10'000'000) return "";
  return "'" + text + "' is not a valid time: give whole seconds";
}

// A plain number means seconds.
std::string read_grace(const std::string& text, QueueWork& work) {
  constexpr Duration forever = std::chrono::years(10);
  std::optional<Duration> given = text == "forever" ? forever : parse_duration(text);
  if (!given) given = parse_duration(text + "s");
  if (!given) return "'" + text + "' is not allowed: give a duration such as 10min, or forever";
  work.grace = std::chrono::ceil<std::chrono::milliseconds>(std::min(*given, forever));
  return "";
}

std::string account(const std::string& text) {
  const bool digits = text.find_first_not_of("0123456789") == std::string::npos;
  return text.size() == 12 && digits ? ""
                                     : "'" + text + "' is not an account id: give twelve digits";
}

}  // namespace

std::pair<std::string, std::string> key_and_value(const std::string& text, const char* command) {
  const std::size_t equals = text.find('=');
  if (equals == 0 || equals == std::string::npos)
    throw UsageError(fmt::format("{}: --attribute '{}' is not NAME=VALUE", command, text));
  warn_about("--attribute", pair_warning(text));
  return {text.substr(0, equals), text.substr(equals + 1)};
}

QueueSend::Attribute message_attribute(const std::string& text, const char* command) {
  auto [name, value] = key_and_value(text, command);
  const std::size_t colon = name.find(':');
  if (colon == std::string::npos) return {std::move(name), "String", std::move(value)};
  return {name.substr(0, colon), name.substr(colon + 1), std::move(value)};
}

class QueueParser::Words {
 public:
  explicit Words(cli::Command queue) : queue_(queue) {
    queue.require_command();
    queue.footer(queue_examples);
    queue.option("--account", account_, "Account of the queues (default: the daemon's --account)")
        .check(account)
        .value_name("DIGITS");
    queue.option("--region", region_, "Region of the queues (default: the daemon's --region)")
        .value_name("NAME");
    add_list();
    add_create();
    add_send();
    add_receive();
    add_work();
    add_peek();
    add_delete();
    add_purge();
    add_stats();
    add_remove();
    add_placement();
    add_call();
  }

  QueueCommand command() const {
    QueueCommand command{account_, region_, {}};
    finish_(command);
    return command;
  }

 private:
  using Finish = std::function<void(QueueCommand&)>;

  cli::Command add(const char* name, const char* help, const Finish& finish) {
    cli::Command command = queue_.command(name, help);
    command.take_options_of_parent();
    command.footer("");
    command.action([this, finish] { finish_ = finish; });
    return command;
  }
  // One whose words need no further look.
  template <class What>
  cli::Command add(const char* name, const char* help, const What& what) {
    return add(name, help, Finish([&what](QueueCommand& command) { command.what = what; }));
  }

  static void add_queue(cli::Command command, std::string& queue) {
    command.option("queue", queue, "Name or URL").required().value_name("QUEUE");
  }
  static void add_attributes(cli::Command command, std::vector<std::string>& attributes,
                             const char* form, const char* help) {
    command.option("--attribute", attributes, help).value_name(form).repeatable();
  }
  static void add_yes(cli::Command command, bool& sure) {
    command.flag("--yes,-y", sure, "Skip the confirmation prompt on a terminal");
  }

  void add_placement() {
    const auto add_action = [this](const char* name, const char* help) {
      cli::Command command = add(name, help, Finish([this, name](QueueCommand& result) {
                                   result.what.emplace<StorageAction>(storage_).command = name;
                                 }));
      add_queue(command, storage_.queue);
      return command;
    };
    add_action("where", "Show the pool, partition and gateway that hold a queue");
    add_action("migrate", "Move a queue to another pool while it is in use")
        .option("--to", storage_.pool, "A pool, or peer:NAME for a gateway's embedded store")
        .required()
        .value_name("POOL");
  }

  void add_list() {
    cli::Command command =
        add("ls", "List the queues of one region, with their message counts", list_);
    command.also_called("list");
    command.option("prefix", list_.prefix, "List only queues with this name prefix")
        .value_name("PREFIX");
  }

  void add_create() {
    cli::Command command = add("create", "Create a queue", Finish([this](QueueCommand& result) {
                                 QueueCreate create = create_;
                                 for (const std::string& text : attributes_)
                                   create.attributes.insert(key_and_value(text));
                                 result.what = std::move(create);
                               }));
    command.option("name", create_.name, "1 to 80 letters, digits, - and _")
        .required()
        .value_name("NAME");
    command.flag("--fifo", create_.fifo, "Create a FIFO queue; appends .fifo to the name");
    add_attributes(command, attributes_, "K=V",
                   "Queue attribute, such as VisibilityTimeout, DelaySeconds or "
                   "Policy=file://PATH; repeatable");
  }

  void add_send() {
    cli::Command command =
        add("send", "Send messages to a queue",
            Finish([this](QueueCommand& result) { result.what = finished_send(); }));
    add_queue(command, send_.queue);
    text_ = command.option("text", send_.text, "The message, or - for standard input")
                .value_name("TEXT");
    command.flag("--lines", send_.lines, "Send each line of standard input as a message");
    command.option("--group", send_.group, "Message group, which a FIFO queue keeps in order");
    command.option("--dedup", send_.deduplication,
                   "FIFO deduplication id: repeats within 5 minutes are dropped");
    command.option("--delay", send_.delay_seconds, "Seconds until it can be received")
        .time_in(std::chrono::seconds(1))
        .check(whole_seconds)
        .value_name("DURATION");
    add_attributes(command, attributes_, "NAME[:TYPE]=VALUE",
                   "Message attribute of type String, Number or Binary (base64), with an optional "
                   "type suffix; repeatable");
  }

  QueueSend finished_send() const {
    QueueSend send = send_;
    if (send.lines && send.text.empty()) send.text = "-";
    if (send.lines && send.text != "-")
      throw UsageError("queue send: --lines reads standard input: give - instead of the text");
    if (send.lines && send.deduplication)
      throw UsageError("queue send: --dedup with --lines would discard all lines but the first");
    if (send.text.empty())
      throw UsageError(text_->given()
                           ? "queue send: a message cannot be empty"
                           : "queue send: no message: give its text, or - for standard input");
    for (const std::string& text : attributes_) send.attributes.push_back(message_attribute(text));
    return send;
  }

  void add_receive() {
    cli::Command command = add("receive", "Receive messages and print them", receive_);
    command.footer(receive_footer);
    add_queue(command, receive_.queue);
    command.option("--max", receive_.messages_max, "Maximum number of messages (default 1)")
        .check(counting_number)
        .value_name("N");
    command.option("--wait", receive_.wait_seconds, "Seconds to wait for messages (default 0)")
        .time_in(std::chrono::seconds(1))
        .check(whole_seconds)
        .value_name("DURATION");
    command
        .option("--visibility", receive_.visibility_seconds,
                "Visibility timeout in seconds (default: the queue's)")
        .time_in(std::chrono::seconds(1))
        .check(whole_seconds)
        .value_name("DURATION");
    command.flag("--delete", receive_.remove, "Delete each message after printing it");
    add_raw_options(command, receive_.raw);
  }

  void add_work() {
    cli::Command command =
        add("work", "Run a command for each message, and delete it on success", work_);
    command.footer(
        "Runs until it is stopped, one message at a time. COMMAND gets the body on standard\n"
        "input, and CANOPY_MESSAGE_ID, CANOPY_MESSAGE_GROUP, CANOPY_RECEIVE_COUNT and\n"
        "CANOPY_ATTRIBUTE_NAME. The message stays hidden while COMMAND runs. If COMMAND fails or\n"
        "the worker is killed, the message returns within --visibility seconds. After SIGINT,\n"
        "SIGTERM or SIGHUP, COMMAND has 2 s to finish; otherwise it is killed and the message\n"
        "returns at once. With --grace, it has that time, then gets SIGTERM, and SIGKILL 5 s "
        "later.\n"
        "Consecutive failures pause the worker for up to 10 s. After a crash of a worker or the\n"
        "daemon, a job can run twice at once. --timeout applies to each call to the daemon.\n"
        "--json prints the id and exit status of each job, and moves its output to standard "
        "error.");
    add_queue(command, work_.queue);
    const auto is_given = [](const std::string& text) {
      return text.find_first_not_of(" \t\n") == std::string::npos ? "give a command" : "";
    };
    command.option("--exec", work_.exec, "Shell command to run for each message")
        .required()
        .check(is_given)
        .value_name("COMMAND");
    command.option("--count", work_.count, "Exit after this many successful jobs")
        .check(counting_number)
        .value_name("N");
    command
        .option("--visibility", work_.visibility_seconds,
                "Seconds until a failed or abandoned job returns (default 30)")
        .time_in(std::chrono::seconds(1))
        .range(1, 43'200)
        .value_name("DURATION");
    command.flag("--decode", work_.decode, "Decode the bodies that a bridge has encoded in base64");
    command
        .option_read_by(
            "--grace", [this](const std::string& text) { return read_grace(text, work_); },
            "How long a running job may continue after a stop signal (default 2s)")
        .value_name("DURATION|forever");
  }

  void add_peek() {
    cli::Command command = add("peek", "Print messages without receiving them", peek_);
    add_queue(command, peek_.queue);
    add_raw_options(command, peek_.raw);
    command.option("--max", peek_.messages_max, "Maximum number of messages (default 10)")
        .check(counting_number)
        .value_name("N");
  }

  void add_delete() {
    cli::Command command = add("delete", "Delete messages that were received", delete_);
    add_queue(command, delete_.queue);
    command.option("handles", delete_.receipt_handles, "Receipt handles printed by receive")
        .required()
        .value_name("HANDLE");
  }

  void add_purge() {
    cli::Command command = add("purge", "Delete all messages of a queue", purge_);
    add_queue(command, purge_.queue);
    add_yes(command, purge_.sure);
  }

  void add_stats() {
    add_queue(add("stats", "Show a queue's attributes and counts", stats_), stats_.queue);
  }

  void add_remove() {
    cli::Command command = add("rm", "Delete a queue and its messages", remove_);
    command.also_called("remove");
    add_queue(command, remove_.queue);
    add_yes(command, remove_.sure);
  }

  void add_call() {
    cli::Command command = add("call", "Call any action of the Amazon SQS API", call_);
    command.footer(call_footer);
    command.option("action", call_.action, "SendMessage, ListQueueTags...")
        .required()
        .value_name("ACTION");
    command
        .option("json", call_.parameters,
                "Its parameters (default {}), file://PATH, or - for standard input")
        .value_name("JSON");
  }

  cli::Command queue_;
  Finish finish_;  // that of the command given
  std::string account_;
  std::string region_;
  std::vector<std::string> attributes_;
  std::optional<cli::Option> text_;
  StorageAction storage_;
  QueueList list_;
  QueueCreate create_;
  QueueSend send_;
  QueueReceive receive_;
  QueueWork work_;
  QueuePeek peek_;
  QueueDelete delete_;
  QueuePurge purge_;
  QueueStats stats_;
  QueueRemove remove_;
  QueueCallAction call_;
};

QueueParser::QueueParser(cli::Command queue) : words_(std::make_unique<Words>(queue)) {}
QueueParser::~QueueParser() = default;

QueueCommand QueueParser::command() const { return words_->command(); }

}  // namespace canopy::tools
