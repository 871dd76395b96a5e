// The commands of `canopy topic`.
#include <boost/json/serialize.hpp>
#include <unistd.h>

#include "base/json_text.hpp"
#include "canopy/daemon/queue_client.hpp"
#include "canopy/input/input.hpp"
#include "canopy/output/output.hpp"
#include "io/json_attribute.hpp"

namespace canopy::tools {

namespace json = boost::json;

namespace {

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
      : command_(command),
        scope_{command.account, command.region, {}},
        client_(context, scope_, command.target) {}

  void run() {
    using Verb = TopicCommand::Verb;
    switch (command_.verb) {
      case Verb::list: return command_.target.empty() ? list_topics() : list_subscriptions();
      case Verb::create: return create();
      case Verb::subscribe: return subscribe();
      case Verb::unsubscribe: return unsubscribe();
      case Verb::publish: return publish();
      case Verb::stats: return stats();
      case Verb::remove: return remove();
    }
  }

 private:
  using Rows = std::vector<std::vector<std::string>>;

  json::object ask(const std::string& action, json::object parameters = {}) {
    parameters["TopicArn"] = command_.target;
    try {
      return client_.ask("SNS." + action, parameters);
    } catch (const Failure& failure) {
      if (failure.queue_code() == "UnknownOperationException")
        throw Failure("this daemon has no topics: upgrade canopyd", failure);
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

  void report(const json::object& object, const std::string& text) {
    client_.context().json ? print_json(object) : print(text);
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
    report({{"topics", list}}, table(rows));
    warn_of_absent_storage();
  }

  // Listings leave out the stores that are away. Gateways that share nothing refuse this call.
  void warn_of_absent_storage() {
    const auto reply = std::make_shared<std::optional<QueueReply>>();
    client_.start("Storage.ls", json::object(),
                  [reply](QueueReply came) { *reply = std::move(came); });
    Context& context = client_.context();
    context.client.run([&] { return reply->has_value() || context.client.hung_up(); },
                       context.deadline());
    if (!reply->has_value() || (*reply)->failure) return;
    const json::object storage = (*reply)->object();
    for (const json::value& partition : storage.at("partitions").as_array()) {
      if (text_of(partition.as_object(), "problem").empty()) continue;
      return complain(fmt::format("the topics in {} may be missing: see `canopy storage ls`",
                                  text_of(partition.as_object(), "pool")));
    }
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
    report({{"subscriptions", list}}, table(rows));
  }

  void create() {
    std::string name = command_.target;
    if (command_.fifo && !name.ends_with(".fifo")) name += ".fifo";
    json::object settings = attributes();
    if (name.ends_with(".fifo")) settings.emplace("FifoTopic", "true");
    const std::string arn =
        text_of(ask("CreateTopic", {{"Name", name}, {"Attributes", settings}}), "TopicArn");
    report({{"created", name}, {"arn", arn}}, fmt::format("created {}\n", arn));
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
    report(result, fmt::format("subscribed {}{}\n", arn, pending ? " (pending confirmation)" : ""));
  }

  void unsubscribe() {
    const json::object subscription{{"SubscriptionArn", command_.target}};
    ask("GetSubscriptionAttributes", subscription);  // Unsubscribe would accept a mistyped ARN
    ask("Unsubscribe", subscription);
    report({{"unsubscribed", command_.target}}, fmt::format("unsubscribed {}\n", command_.target));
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
    report(result, fmt::format("published {}\n", id));
  }

  void stats() {
    const json::object counts = ask("GetTopicStats");
    Rows rows;
    for (const auto& count : counts) rows.push_back({count.key(), json::serialize(count.value())});
    report(counts, table(rows));
  }

  void remove() {
    const std::string subscriptions = json::serialize(ask("GetTopicStats").at("subscriptions"));
    if (!command_.sure && ::isatty(STDIN_FILENO) != 0 &&
        !confirm(
            fmt::format("Delete the topic {} ({} subscriptions)", command_.target, subscriptions)))
      throw Failure("the topic was not deleted");
    ask("DeleteTopic");
    report({{"removed", command_.target}}, fmt::format("removed {}\n", command_.target));
  }

  const TopicCommand& command_;
  const QueueCommand scope_;
  QueueClient client_;
};

}  // namespace

int run(Context& context, const TopicCommand& command) {
  TopicCommands(context, command).run();
  return 0;
}

}  // namespace canopy::tools
