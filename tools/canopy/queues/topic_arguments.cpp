#include "canopy/queues/topic_arguments.hpp"

namespace canopy::tools {

namespace {

constexpr const char* topic_examples =
    "TOPIC is a topic name or ARN. The daemon needs a gateway:\n"
    "canopyd --gateway 127.0.0.1:9324 --data DIR.\n\n"
    "Examples:\n"
    "  canopy topic create orders\n"
    "  canopy topic subscribe orders sqs billing --raw --filter '{\"kind\": [\"paid\"]}'\n"
    "  canopy topic subscribe orders https https://example.com/hook\n"
    "  canopy topic publish orders 'order 4711' --attribute kind=paid\n"
    "  canopy topic ls orders                  list the subscriptions\n"
    "  canopy bridge add prices topic:orders   feed the topic from a group\n";

void declare_topic_subscribe(cli::Command command, TopicCommand& into) {
  command.option("protocol", into.protocol, "sqs, http, https or canopy")
      .required()
      .value_name("PROTOCOL");
  command.option("endpoint", into.endpoint, "A queue's name, URL or ARN, an HTTP URL, or a group")
      .required()
      .value_name("ENDPOINT");
  command.flag("--raw", into.raw, "Deliver messages without the JSON envelope");
  command.option("--filter", into.filter, "Filter policy, or file://PATH").value_name("JSON");
  command
      .option("--attribute", into.attributes,
              "Subscription attribute, such as RedrivePolicy; repeatable")
      .value_name("K=V")
      .repeatable();
}

void declare_topic_publish(cli::Command command, TopicCommand& into) {
  command.option("text", into.text, "The message, or - for standard input")
      .required()
      .value_name("TEXT");
  command.option("--subject", into.subject, "Subject in the envelope");
  command.option("--group", into.group, "Message group, which a FIFO topic keeps in order");
  command.option("--dedup", into.deduplication, "FIFO deduplication id");
  command
      .option(
          "--attribute", into.attributes,
          "Message attribute of type String, String.Array, Number or Binary (base64); repeatable")
      .value_name("NAME[:TYPE]=VALUE")
      .repeatable();
}

}  // namespace

void declare_topic_commands(cli::Command topic, TopicCommand& into) {
  using Verb = TopicCommand::Verb;
  topic.require_command();
  topic.footer(topic_examples);
  topic.option("--account", into.account, "Account of the topics (default: the daemon's)")
      .value_name("DIGITS");
  topic.option("--region", into.region, "Region of the topics (default: the daemon's)")
      .value_name("NAME");
  const auto add = [&](Verb verb, const char* name, const char* help) {
    cli::Command command = topic.command(name, help);
    command.take_options_of_parent();
    command.footer("");
    command.action([&into, verb] { into.verb = verb; });
    cli::Option target =
        verb == Verb::unsubscribe
            ? command.option("subscription", into.target, "As printed by subscribe and ls")
                  .value_name("ARN")
            : command.option("topic", into.target, verb == Verb::create ? "Name" : "Name or ARN")
                  .value_name("TOPIC");
    if (verb != Verb::list) target.required();
    return command;
  };

  add(Verb::list, "ls", "List the topics, or the subscriptions of one topic").also_called("list");
  cli::Command create = add(Verb::create, "create", "Create a topic");
  create.flag("--fifo", into.fifo, "Create a FIFO topic; appends .fifo to the name");
  create
      .option("--attribute", into.attributes,
              "Topic attribute, such as SignatureVersion; repeatable")
      .value_name("K=V")
      .repeatable();
  declare_topic_subscribe(add(Verb::subscribe, "subscribe", "Subscribe a queue, URL or group"),
                          into);
  add(Verb::unsubscribe, "unsubscribe", "Delete a subscription and its undelivered messages");
  declare_topic_publish(add(Verb::publish, "publish", "Publish a message"), into);
  add(Verb::stats, "stats", "Show a topic's backlog and delivery counters");
  cli::Command remove = add(Verb::remove, "rm", "Delete a topic and its subscriptions");
  remove.also_called("remove");
  remove.flag("--yes,-y", into.sure, "Skip the confirmation prompt on a terminal");
}

}  // namespace canopy::tools
