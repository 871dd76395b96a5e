// The commands of `canopy topic`.
#include <boost/json/serialize.hpp>
#include <unistd.h>

#include "base/json_text.hpp"
#include "canopy/commands/queue/queue_commands.hpp"
#include "canopy/input/input.hpp"
#include "canopy/output/output.hpp"
#include "io/json_attribute.hpp"

namespace canopy::tools {

namespace json = boost::json;

namespace {

struct TopicCommand {
  QueueScope scope;
  std::string target;  // a topic's name or ARN, or a subscription's ARN
  std::vector<std::string> attributes;
  bool fifo = false;
  bool sure = false;

  std::string protocol;
  std::string endpoint;
  bool raw = false;
  std::optional<std::string> filter;

  std::string text;  // "-" means standard input
  std::optional<std::string> subject;
  std::optional<std::string> group;
  std::optional<std::string> deduplication;
};

// Amazon accepts such a value, and filters then see one string.
void warn_unless_json(const std::string& name, const std::string& value) {
  try {
    parse_json_text(value);
  } catch (const std::runtime_error& error) {
    complain(fmt::format("warning: the attribute {} is no array: {}", name, error.what()));
  }
}

class TopicCommands {
 public:
  TopicCommands(Context& context, const TopicCommand& command)
      : command_(command), client_(context, command.scope, command.target) {}

  void ls() { command_.target.empty() ? list_topics() : list_subscriptions(); }

  void create() {
    std::string name = command_.target;
    if (command_.fifo && !name.ends_with(".fifo")) name += ".fifo";
    json::object settings = attributes();
    if (name.ends_with(".fifo")) settings.emplace("FifoTopic", "true");
    const std::string arn =
        text_of(ask("CreateTopic", {{"Name", name}, {"Attributes", settings}}), "TopicArn");
    client_.context().report({{"created", name}, {"arn", arn}}, fmt::format("created {}\n", arn));
  }

  void subscribe() {
    json::object settings = attributes();
    if (command_.raw) settings["RawMessageDelivery"] = "true";
    if (command_.filter)
      settings["FilterPolicy"] = read_attribute_value("FilterPolicy", *command_.filter);
    const json::object subscription = ask("Subscribe", {{"Protocol", command_.protocol},
                                                        {"Endpoint", endpoint()},
                                                        {"Attributes", settings},
                                                        {"ReturnSubscriptionArn", "true"}});
    const std::string arn = text_of(subscription, "SubscriptionArn");
    const bool pending =
        ask("GetSubscriptionAttributes", subscription).at("Attributes").at("PendingConfirmation") ==
        "true";
    json::object result{{"subscribed", arn}, {"pending", pending}};
    if (const std::string warning = text_of(subscription, "Warning"); !warning.empty()) {
      complain("warning: " + warning);
      result["warning"] = warning;
    }
    client_.context().report(
        result, fmt::format("subscribed {}{}\n", arn, pending ? " (pending confirmation)" : ""));
  }

  void unsubscribe() {
    const json::object subscription{{"SubscriptionArn", command_.target}};
    ask("GetSubscriptionAttributes", subscription);  // Unsubscribe would accept a mistyped ARN
    ask("Unsubscribe", subscription);
    client_.context().report({{"unsubscribed", command_.target}},
                             fmt::format("unsubscribed {}\n", command_.target));
  }

  void publish() {
    constexpr InputLimit limit{std::size_t{1} << 20, "the highest possible --sns-message-size"};
    json::object parameters;
    parameters["Message"] = command_.text == "-" ? read_input(limit) : command_.text;
    if (command_.subject) parameters["Subject"] = *command_.subject;
    if (command_.group) parameters["MessageGroupId"] = *command_.group;
    if (command_.deduplication) parameters["MessageDeduplicationId"] = *command_.deduplication;
    json::object& typed = parameters["MessageAttributes"].emplace_object();
    for (const std::string& text : command_.attributes) {
      const auto [name, type, value] = message_attribute(text, "topic");
      if (type == "String.Array") warn_unless_json(name, value);
      typed[name] = json::object{
          {"DataType", type}, {type.starts_with("Binary") ? "BinaryValue" : "StringValue", value}};
    }
    const json::object response = ask("Publish", std::move(parameters));
    const std::string id = text_of(response, "MessageId");
    json::object result{{"message_id", id}};
    if (const json::value* number = response.if_contains("SequenceNumber"))
      result["sequence_number"] = *number;
    client_.context().report(result, fmt::format("published {}\n", id));
  }

  void stats() {
    const json::object counts = ask("GetTopicStats");
    Rows rows;
    for (const auto& count : counts) rows.push_back({count.key(), json::serialize(count.value())});
    client_.context().report(counts, table(rows));
  }

  void remove() {
    const std::string subscriptions = json::serialize(ask("GetTopicStats").at("subscriptions"));
    if (!command_.sure && ::isatty(STDIN_FILENO) != 0 &&
        !confirm(
            fmt::format("Delete the topic {} ({} subscriptions)", command_.target, subscriptions)))
      throw Failure("the topic was not deleted");
    ask("DeleteTopic");
    client_.context().report({{"removed", command_.target}},
                             fmt::format("removed {}\n", command_.target));
  }

 private:
  using Rows = std::vector<std::vector<std::string>>;

  json::object ask(const std::string& action, json::object parameters = {}) {
    parameters["TopicArn"] = command_.target;
    try {
      return client_.ask("SNS." + action, parameters);
    } catch (const Failure& failure) {
      // SNS has one code for every invalid parameter, so only the text tells them apart.
      if (std::string_view(failure.what()).find("Message too long") != std::string_view::npos)
        throw Failure(
            fmt::format("{}: the text and attributes exceed the topic's MaximumMessageSize, "
                        "or the daemon's --sns-message-size if the topic has none",
                        failure.what()),
            failure);
      if (failure.queue_code() != "NotFound") throw;
      throw Failure(fmt::format("{}: see `canopy topic ls`", failure.what()), failure);
    }
  }

  std::vector<json::object> all_pages(const std::string& action, std::string_view list) {
    std::vector<json::object> items;
    std::string token;
    do {
      const json::object page = ask(action, {{"NextToken", token}});
      for (const json::value& item : page.at(list).as_array()) items.push_back(item.as_object());
      token = text_of(page, "NextToken");
    } while (!token.empty());
    return items;
  }

  json::object attributes() const {
    json::object object;
    for (const std::string& text : command_.attributes) {
      const auto [key, value] = key_and_value(text, "topic");
      object[key] = read_attribute_value(key, value);
    }
    return object;
  }

  void list_topics() {
    json::array list;
    Rows rows{{"NAME", "ARN"}};
    for (const json::object& item : all_pages("ListTopics", "Topics")) {
      const std::string arn = text_of(item, "TopicArn");
      const std::string name = arn.substr(arn.rfind(':') + 1);
      list.push_back(json::object{{"name", name}, {"arn", arn}});
      rows.push_back({name, arn});
    }
    client_.context().report({{"topics", list}}, table(rows));
    if (!client_.reaches_all_storage("topics")) throw Failure("the list is incomplete");
  }

  void list_subscriptions() {
    json::array list;
    Rows rows{{"PROTOCOL", "ENDPOINT", "STATE", "ARN"}};
    for (const json::object& item : all_pages("ListSubscriptionsByTopic", "Subscriptions")) {
      const bool pending = item.contains("PendingArn");
      const std::string arn = text_of(item, pending ? "PendingArn" : "SubscriptionArn");
      const std::string protocol = text_of(item, "Protocol");
      const std::string endpoint = text_of(item, "Endpoint");
      list.push_back(json::object{
          {"protocol", protocol}, {"endpoint", endpoint}, {"pending", pending}, {"arn", arn}});
      rows.push_back({protocol, endpoint, pending ? "pending" : "confirmed", arn});
    }
    client_.context().report({{"subscriptions", list}}, table(rows));
  }

  // The SNS API takes no queue URLs, so the daemon is asked for the ARN.
  std::string endpoint() {
    if (command_.protocol != "sqs" || command_.endpoint.find('/') == std::string::npos)
      return command_.endpoint;
    QueueClient queue = client_.of(command_.endpoint);
    look_at_host(queue);
    json::object parameters = queue.parameters();
    parameters["AttributeNames"] = json::array{"QueueArn"};
    return text_of(queue.ask("GetQueueAttributes", parameters).at("Attributes").as_object(),
                   "QueueArn");
  }

  const TopicCommand& command_;
  QueueClient client_;
};

void declare_topic_subscribe(Command& command, TopicCommand& into) {
  command.option("protocol", into.protocol, "sqs, http, https or canopy")
      .required()
      .value_name("PROTOCOL");
  command.option("endpoint", into.endpoint, "A queue's name, URL or ARN, an HTTP URL, or a group")
      .required()
      .value_name("ENDPOINT");
  command.flag("--raw", into.raw, "Deliver messages without the JSON envelope");
  command.option("--filter", into.filter, "Filter policy, or file://PATH").value_name("JSON");
  add_attributes(command, into.attributes, "K=V",
                 "Subscription attribute, such as RedrivePolicy; repeatable");
}

void declare_topic_publish(Command& command, TopicCommand& into) {
  command.option("text", into.text, "The message, or - for standard input")
      .required()
      .value_name("TEXT");
  command.option("--subject", into.subject, "Subject in the envelope");
  command.option("--group", into.group, "Message group, which a FIFO topic keeps in order");
  command.option("--dedup", into.deduplication, "FIFO deduplication id");
  add_attributes(
      command, into.attributes, "NAME[:TYPE]=VALUE",
      "Message attribute of type String, String.Array, Number or Binary (base64); repeatable");
}

void declare_topic(Command& topic) {
  using Verb = void (TopicCommands::*)();
  auto& into = topic.options<TopicCommand>();
  topic.footer(
      "TOPIC is a topic name or ARN. The daemon needs a gateway:\n"
      "canopyd --gateway 127.0.0.1:9324 --data DIR.\n\n"
      "Examples:\n"
      "  canopy topic create orders\n"
      "  canopy topic subscribe orders sqs billing --raw --filter '{\"kind\": [\"paid\"]}'\n"
      "  canopy topic subscribe orders https https://example.com/hook\n"
      "  canopy topic publish orders 'order 4711' --attribute kind=paid\n"
      "  canopy topic ls orders                  list the subscriptions\n"
      "  canopy bridge add prices topic:orders   feed the topic from a group\n");
  topic.option("--account", into.scope.account, "Account of the topics (default: the daemon's)")
      .value_name("DIGITS");
  topic.option("--region", into.scope.region, "Region of the topics (default: the daemon's)")
      .value_name("NAME");
  const auto add = [&](Verb verb, const char* name, const char* help) -> Command& {
    Command& command = topic.add_subcommand(name, help);
    command.runs([&into, verb](Context& context) {
      (TopicCommands(context, into).*verb)();
      return 0;
    });
    cli::Option target =
        verb == &TopicCommands::unsubscribe
            ? command.option("subscription", into.target, "As printed by subscribe and ls")
                  .value_name("ARN")
            : command
                  .option("topic", into.target,
                          verb == &TopicCommands::create ? "Name" : "Name or ARN")
                  .value_name("TOPIC");
    if (verb != &TopicCommands::ls) target.required();
    return command;
  };

  add(&TopicCommands::ls, "ls", "List the topics, or the subscriptions of one topic")
      .also_called("list");
  Command& create = add(&TopicCommands::create, "create", "Create a topic");
  create.flag("--fifo", into.fifo, "Create a FIFO topic; appends .fifo to the name");
  add_attributes(create, into.attributes, "K=V",
                 "Topic attribute, such as SignatureVersion; repeatable");
  declare_topic_subscribe(
      add(&TopicCommands::subscribe, "subscribe", "Subscribe a queue, URL or group"), into);
  add(&TopicCommands::unsubscribe, "unsubscribe",
      "Delete a subscription and its undelivered messages");
  declare_topic_publish(add(&TopicCommands::publish, "publish", "Publish a message"), into);
  add(&TopicCommands::stats, "stats", "Show a topic's backlog and delivery counters");
  Command& remove = add(&TopicCommands::remove, "rm", "Delete a topic and its subscriptions");
  remove.also_called("remove");
  add_yes(remove, into.sure);
}

const Registration topic_entry(Section::gateway, 20, "topic", declare_topic,
                               "Work with the topics of the daemon's gateway");

}  // namespace
}  // namespace canopy::tools
