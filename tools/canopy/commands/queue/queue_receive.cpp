// queue receive, peek and delete.
#include <algorithm>
#include <chrono>
#include <utility>

#include <boost/json/array.hpp>
#include <fmt/format.h>

#include "canopy/commands/queue/queue_commands.hpp"
#include "canopy/commands/queue/queue_job.hpp"
#include "canopy/commands/queue/receive_stream.hpp"
#include "canopy/output/output.hpp"
#include "canopy/output/output_reader.hpp"
#include "canopy/output/payload_format.hpp"

namespace canopy::tools {

namespace json = boost::json;
using std::chrono::steady_clock;

namespace {

struct QueueReceive : QueueCommand {
  std::uint64_t messages_max = 1;
  std::uint64_t wait_seconds = 0;
  std::optional<std::uint64_t> visibility_seconds;
  bool remove = false;
  RawOptions raw;
};

struct QueuePeek : QueueCommand {
  std::uint64_t messages_max = 10;
  RawOptions raw;
};

struct QueueDelete : QueueCommand {
  std::vector<std::string> receipt_handles;
};

constexpr std::chrono::milliseconds distant_from{10};
// Answers that take this long fill the link by themselves, and would time out behind each other.
constexpr std::chrono::milliseconds slow_from{1500};

json::array messages_of(const json::object& answer) {
  const json::value* messages = answer.if_contains("Messages");
  return messages ? messages->as_array() : json::array();
}

json::object attribute_values(const json::object& message) {
  json::object values;
  const json::value* attributes = message.if_contains("MessageAttributes");
  if (!attributes) return values;
  for (const auto& attribute : attributes->as_object()) {
    const json::object& given = attribute.value().as_object();
    json::object value;
    value["type"] = text_of(given, "DataType");
    if (given.contains("BinaryValue"))
      value["value_base64"] = text_of(given, "BinaryValue");
    else
      value["value"] = text_of(given, "StringValue");
    values[attribute.key()] = std::move(value);
  }
  return values;
}

void print_as_json(const json::object& message) {
  json::object object;
  object["id"] = text_of(message, "MessageId");
  object["body"] = text_of(message, "Body");
  if (message.contains("ReceiptHandle"))
    object["receipt_handle"] = text_of(message, "ReceiptHandle");
  const json::value* attributes = message.if_contains("Attributes");
  object["attributes"] = attributes ? *attributes : json::value(json::object());
  object["message_attributes"] = attribute_values(message);
  print_json(object);
}

class MessagePrinter {
 public:
  template <class Command>
  MessagePrinter(const Context& context, const Command& command)
      : json_(context.json), format_(command.raw, command.messages_max == 1, context.json) {}

  void print(const json::object& message, bool with_handle) {
    if (json_) return print_as_json(message);
    std::string text;
    format_.append(text, published_payload(message).value_or(text_of(message, "Body")));
    tools::print(text);
    if (!with_handle) return;
    const std::string handle = "receipt handle " + text_of(message, "ReceiptHandle");
    format_.raw() ? complain(handle) : print_line("  " + handle);
  }

 private:
  bool json_;
  PayloadFormat format_;
};

int tell_if_none(QueueClient& queues, std::uint64_t count) {
  if (count == 0 && !queues.context().json)
    complain(fmt::format("no message in {}", name_of(queues.queue())));
  return 0;
}

class Receiving {
 public:
  Receiving(QueueClient& queues, const QueueReceive& command)
      : queues_(queues),
        command_(command),
        until_(steady_clock::now() + std::chrono::seconds(command.wait_seconds)),
        printer_(queues.context(), command) {}

  int run() {
    while (received_ < command_.messages_max) {
      Client& client = queues_.context().client;
      const auto asked = steady_clock::now();
      const json::array messages =
          client.retry(DaemonService::queues, [this] { return receive(next_wait()); });
      quickest_ = std::min(quickest_, steady_clock::now() - asked);
      for (const json::value& message : messages)
        printer_.print(message.as_object(), !command_.remove);
      if (command_.remove && !messages.empty()) {
        await_output_read();
        client.retry(DaemonService::queues, [&] { remove(messages); });
      }
      received_ += messages.size();
      if (messages.empty() && steady_clock::now() >= until_) break;
      if (messages.size() == batch_entries_max && should_stream()) stream();
    }
    return tell_if_none(queues_, received_);
  }

 private:
  // Rounded up, so that the last wait is not one of no time.
  std::chrono::seconds next_wait() const {
    const auto left = std::chrono::ceil<std::chrono::seconds>(until_ - steady_clock::now());
    return std::clamp(left, std::chrono::seconds(0), receive_wait_max);
  }

  // Messages that are received ahead stay hidden if the command ends early, so a queue that answers
  // quickly is read one call at a time.
  bool should_stream() {
    const bool is_distant = queues_.context().client.address().server || quickest_ >= distant_from;
    if (!is_distant || quickest_ >= slow_from ||
        command_.messages_max - received_ <= 2 * batch_entries_max ||
        name_of(queues_.queue()).ends_with(".fifo"))
      return false;
    if (!visibility_)
      visibility_ =
          queues_.context().client.retry(DaemonService::queues, [this] { return visibility(); });
    return *visibility_ >= ReceiveStream::visibility_min;
  }

  std::chrono::seconds visibility() {
    if (command_.visibility_seconds) return std::chrono::seconds(*command_.visibility_seconds);
    return std::chrono::seconds(queues_.number("VisibilityTimeout").value_or(0));
  }

  void stream() {
    ReceiveStream(queues_, receive_parameters({}), command_.remove,
                  [this](const json::object& message) {
                    printer_.print(message, !command_.remove);
                    ++received_;
                  })
        .run(command_.messages_max - received_);
  }

  json::object receive_parameters(std::chrono::seconds wait) const {
    json::object parameters = queues_.parameters();
    parameters["MaxNumberOfMessages"] =
        std::min(command_.messages_max - received_, batch_entries_max);
    parameters["WaitTimeSeconds"] = wait.count();
    if (command_.visibility_seconds) parameters["VisibilityTimeout"] = *command_.visibility_seconds;
    parameters["AttributeNames"] = json::array{"All"};
    parameters["MessageAttributeNames"] = json::array{"All"};
    return parameters;
  }

  json::array receive(std::chrono::seconds wait) {
    return messages_of(queues_.ask("ReceiveMessage", receive_parameters(wait), wait));
  }

  void remove(const json::array& messages) {
    require_deleted(queues_, queues_.ask("DeleteMessageBatch", deletion_of(queues_, messages)));
  }

  QueueClient& queues_;
  const QueueReceive& command_;
  const steady_clock::time_point until_;
  std::uint64_t received_ = 0;
  steady_clock::duration quickest_ = steady_clock::duration::max();  // of the receives
  std::optional<std::chrono::seconds> visibility_;
  MessagePrinter printer_;
};

int run_queue_receive(QueueClient& queues, const QueueReceive& command) {
  return Receiving(queues, command).run();
}

int run_queue_peek(QueueClient& queues, const QueuePeek& command) {
  json::object parameters = queues.parameters();
  parameters["MaxNumberOfMessages"] = command.messages_max;
  const json::array messages = messages_of(queues.ask("PeekMessage", parameters));
  MessagePrinter printer(queues.context(), command);
  for (const json::value& message : messages) printer.print(message.as_object(), false);
  return tell_if_none(queues, messages.size());
}

int run_queue_delete(QueueClient& queues, const QueueDelete& command) {
  for (const std::string& handle : command.receipt_handles) {
    json::object parameters = queues.parameters();
    parameters["ReceiptHandle"] = handle;
    queues.ask("DeleteMessage", parameters);
  }
  const std::size_t deleted = command.receipt_handles.size();
  queues.context().report({{"deleted", deleted}}, "deleted " + counted(deleted, "message") + '\n');
  return 0;
}

void declare_queue_receive(Command& command) {
  auto& given = runs_on_queue(command, run_queue_receive);
  command.footer(
      "A message that is not deleted reappears after the visibility timeout. With\n"
      "--delete a message is deleted once it has been printed, and read from the pipe.\n"
      "Each body is printed on one line, with backslash escapes. What a bridge has encoded in\n"
      "base64 is decoded. --json gives the bodies as they are stored.");
  add_queue(command, given.queue);
  add_count(command, "--max", given.messages_max, "Maximum number of messages (default 1)");
  in_whole_seconds(
      command.option("--wait", given.wait_seconds, "Seconds to wait for messages (default 0)"));
  in_whole_seconds(command.option("--visibility", given.visibility_seconds,
                                  "Visibility timeout in seconds (default: the queue's)"));
  command.flag("--delete", given.remove, "Delete each message after printing it");
  add_raw_options(command, given.raw);
}

const Registration queue_receive_entry("queue", 40, "receive", declare_queue_receive,
                                       "Receive messages and print them");

void declare_queue_peek(Command& command) {
  auto& given = runs_on_queue(command, run_queue_peek);
  add_queue(command, given.queue);
  add_raw_options(command, given.raw);
  add_count(command, "--max", given.messages_max, "Maximum number of messages (default 10)");
}

const Registration queue_peek_entry("queue", 60, "peek", declare_queue_peek,
                                    "Print messages without receiving them");

void declare_queue_delete(Command& command) {
  auto& given = runs_on_queue(command, run_queue_delete);
  add_queue(command, given.queue);
  command.option("handles", given.receipt_handles, "Receipt handles printed by receive")
      .required()
      .value_name("HANDLE");
}

const Registration queue_delete_entry("queue", 70, "delete", declare_queue_delete,
                                      "Delete messages that were received");

}  // namespace
}  // namespace canopy::tools
