#include "gateway/declared_topics.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "base/text_reader.hpp"
#include "gateway/declared_queues.hpp"
#include "gateway/gateway_options.hpp"
#include "gateway/topic_runtime.hpp"
#include "io/json_attribute.hpp"
#include "io/log.hpp"
#include "storage/partition/blocking_call.hpp"
#include "storage/topic/api/call.hpp"

namespace canopy::node {

namespace {

std::string take_word(std::string_view& text) {
  text = trim_blanks(text);
  std::string word(text.substr(0, text.find_first_of(" \t\r\n")));
  text.remove_prefix(word.size());
  return word;
}

boost::json::object declare_one(gateway::Service& service, const GatewayOptions& options,
                                const std::string& action, boost::json::object members,
                                const topic::TextMap& attributes, const std::string& description) {
  const std::string& account = options.default_account;
  members["Attributes"] = topic::to_json(attributes);
  members["Update"] = "true";
  try {
    const topic::Request request{
        queue::Caller::local_root(account), action, options.default_region, {}, std::move(members)};
    return topic::decode_response(action,
                                  call_and_wait(service, account, topic::encode_request(request)));
  } catch (const topic::Rejection& rejection) {
    throw StartError(fmt::format("{} cannot be created: {}{}", description, rejection.what(),
                                 explain_attributes(attributes)));
  }
}

void create_topics(gateway::Service& service, const GatewayOptions& options) {
  for (GatewayTopic declared : options.sns.topics) {
    if (declared.name.ends_with(".fifo")) declared.attributes.emplace("FifoTopic", "true");
    declare_one(service, options, "CreateTopic", {{"Name", declared.name}}, declared.attributes,
                fmt::format("the topic '{}'", declared.name));
  }
}

void create_subscription(gateway::Service& service, const GatewayOptions& options,
                         const GatewaySubscription& declared, bool warns) {
  const std::string description =
      fmt::format("the {} subscription to '{}'", declared.protocol, declared.topic);
  const auto response = declare_one(service, options, "Subscribe",
                                    {{"TopicArn", declared.topic},
                                     {"Protocol", declared.protocol},
                                     {"Endpoint", declared.endpoint}},
                                    declared.attributes, description);
  if (const auto* warning = response.if_contains("Warning"); warning && warns)
    log::warn("{}: {}", description, warning->as_string().c_str());
}

bool is_declared_queue(const GatewayOptions& options, const std::string& name_or_arn) {
  const std::string name = name_or_arn.substr(name_or_arn.rfind(':') + 1);
  return std::ranges::find(options.queues, name, &GatewayQueue::name) != options.queues.end();
}

}  // namespace

std::optional<GatewayTopic> parse_topic(std::string_view text) {
  auto parsed = parse_queue(text);
  if (!parsed) return std::nullopt;
  return GatewayTopic{std::move(parsed->name), std::move(parsed->attributes)};
}

std::optional<GatewaySubscription> parse_subscription(std::string_view text) {
  GatewaySubscription subscription{take_word(text), take_word(text), take_word(text)};
  auto rest = parse_topic(subscription.topic + std::string(text));
  if (!rest || subscription.endpoint.empty()) return std::nullopt;
  subscription.attributes = std::move(rest->attributes);
  return subscription;
}

void declare_topics(gateway::Service& service, const GatewayOptions& options) {
  create_topics(service, options);
  for (const GatewaySubscription& declared : options.sns.subscriptions)
    create_subscription(service, options, declared, true);
}

std::string problem_with_declared_topics(GatewayOptions options, bool has_stored_topics,
                                         bool warns) {
  if (has_stored_topics)
    for (const GatewaySubscription& declared : options.sns.subscriptions)
      options.sns.topics.push_back({declared.topic});
  try {
    QueueServiceOptions in_memory;
    in_memory.host.machine.limits = to_limits(options);
    Partition partition(in_memory);
    const TopicRuntime runtime(options, partition, std::nullopt, {});
    partition.start(runtime.extensions());
    for (GatewayQueue& declared : options.queues) declared.attributes.erase("RedrivePolicy");
    declare_queues(partition, options);
    create_topics(partition, options);
    for (const GatewaySubscription& declared : options.sns.subscriptions)
      create_subscription(
          partition, options, declared,
          warns && (!has_stored_topics || is_declared_queue(options, declared.endpoint)));
    return {};
  } catch (const std::runtime_error& error) {
    return error.what();
  }
}

}  // namespace canopy::node
