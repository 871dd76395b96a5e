#include "storage/topic/handlers/topic_actions.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "base/number.hpp"
#include "storage/queue/api/arn.hpp"
#include "storage/queue/api/json_members.hpp"
#include "storage/queue/validation/attributes.hpp"
#include "storage/topic/handlers/access.hpp"

namespace canopy::topic {

namespace {

bool is_feedback_attribute(std::string_view name) {
  for (const std::string protocol : {"HTTP", "SQS", "Lambda", "Firehose", "Application"})
    for (const char* setting :
         {"SuccessFeedbackRoleArn", "SuccessFeedbackSampleRate", "FailureFeedbackRoleArn"})
      if (name == protocol + setting) return true;
  return false;
}

std::string checked_policy(const std::string& given, bool relaxed) {
  if (given.empty()) return {};
  std::string text = queue::normalised_policy(given);
  const auto policy = parse_topic_policy(text);
  if (!policy) {
    const std::string fault = queue::malformed_statement(text);
    throw invalid("Policy Error: " +
                  (fault.empty() ? "the value is not a policy document" : fault));
  }
  if (!relaxed && !policy->problem().empty()) throw invalid("Policy Error: " + policy->problem());
  return text;
}

std::string checked_message_size(const std::string& value) {
  constexpr queue::Range sizes{1'024, 1'048'576};
  const auto size = read_decimal<std::int64_t>(value);
  if (!size || !sizes.contains(*size))
    throw invalid(
        fmt::format("MaximumMessageSize: Invalid value [{}]. Must be an integer between {} and {}.",
                    value, sizes.min, sizes.max));
  return std::to_string(*size);
}

// Returns the value as it is stored.
std::string checked_attribute(const std::string& name, const std::string& value, bool fifo,
                              const Config& config) {
  const TopicLimits& limits = config.limits;
  const auto require_either = [&](std::string_view a, std::string_view b) {
    if (value != a && value != b)
      throw invalid(fmt::format("{}: Invalid value [{}]. Must be {} or {}.", name, value, a, b));
  };
  if (value.size() > limits.policy_bytes_max)
    throw invalid(fmt::format("{} is longer than {} bytes", name, limits.policy_bytes_max));
  if (name == "ArchivePolicy") {
    if (queue::is_empty_policy(value)) return {};
    throw unsupported(name);
  }
  if (name == "ContentBasedDeduplication") {
    if (fifo) return boolean_attribute(name, value);
    if (boolean_attribute(name, value) == "false") return {};
    throw invalid("Attributes Reason: Content-based deduplication can only be set for FIFO topics");
  }
  if (name == "KmsMasterKeyId" && !value.empty() && !config.queue_limits.accepts_encryption)
    throw invalid(fmt::format("KmsMasterKeyId Reason: {}", queue::encryption_refusal));
  if (name == "Policy") return checked_policy(value, config.queue_limits.relaxed_policies);
  if (name == "MaximumMessageSize") return checked_message_size(value);
  if (name == "DeliveryPolicy")
    DeliveryPolicy::of_topic(value);
  else if (name == "SignatureVersion")
    require_either("1", "2");
  else if (name == "TracingConfig")
    require_either("PassThrough", "Active");
  else if (name == "FifoThroughputScope" && fifo)
    require_either("Topic", "MessageGroup");
  else if (name != "DisplayName" && name != "KmsMasterKeyId" && !is_feedback_attribute(name))
    throw invalid("AttributeName");
  return value;
}

// Bridges put their messages into the hidden queue, whose limit therefore follows the topic's.
void limit_bridged_messages(Topic& topic) {
  const std::size_t size =
      std::min(topic.message_bytes_max(), topic.context.config.queue_limits.message_bytes_max);
  topic.journal.call(queue::SetQueueAttributes{hidden_queue(topic.name),
                                               {{"MaximumMessageSize", std::to_string(size)}}},
                     [](queue::Result&) {});
}

void store_without_empty_attributes(Topic& topic, Definition definition) {
  std::erase_if(definition.attributes,
                [](const auto& attribute) { return attribute.second.empty(); });
  const std::string previous_size = topic.attribute("MaximumMessageSize");
  topic.store(std::move(definition));
  if (topic.attribute("MaximumMessageSize") != previous_size) limit_bridged_messages(topic);
}

void set_attribute(Topic& topic, const std::string& name, const std::string& value) {
  Definition definition = topic.definition();
  definition.attributes[name] = checked_attribute(name, value, topic.fifo, topic.context.config);
  store_without_empty_attributes(topic, std::move(definition));
}

// Returns the request's tags together with those of `existing` that it does not replace.
TextMap read_tags(const Request& request, const TextMap& existing, const TopicLimits& limits) {
  TextMap tags;
  for (const Parameters& tag : request.parameters().structures("Tags")) {
    const std::string key = tag.required("Key");
    const std::string value = tag.text("Value");
    if (key.empty() || character_count(key) > limits.tag_key_max ||
        character_count(value) > limits.tag_value_max)
      throw invalid(fmt::format("Tags Reason: a key has 1 to {} characters, and a value up to {}",
                                limits.tag_key_max, limits.tag_value_max));
    if (!tags.emplace(key, value).second) throw invalid("Duplicated keys are not allowed.");
  }
  tags.insert(existing.begin(), existing.end());
  if (tags.size() > limits.tags_max)
    throw Rejection("TagLimitExceeded",
                    fmt::format("A topic can have at most {} tags.", limits.tags_max));
  return tags;
}

std::string read_data_protection_policy(const Request& request, const Config& config) {
  const TopicLimits& limits = config.limits;
  std::string text = request.parameters().text("DataProtectionPolicy");
  if (!text.empty() && !config.queue_limits.accepts_inert_settings)
    throw invalid(
        "DataProtectionPolicy Reason: Canopy does not inspect messages, so the policy would have "
        "no effect");
  if (text.size() > limits.policy_bytes_max || (!text.empty() && !parse_json_object(text)))
    throw invalid(
        fmt::format("DataProtectionPolicy Reason: must be a JSON object of at most {} bytes",
                    limits.policy_bytes_max));
  return text;
}

TextMap shown_attributes(const Topic& topic) {
  using State = Subscription::State;
  TextMap shown = topic.definition().attributes;
  shown.insert(
      {{"TopicArn", topic.arn},
       {"Owner", topic.name.account},
       {"DisplayName", ""},
       {"Policy", policy_text(topic)},
       {"EffectiveDeliveryPolicy",
        DeliveryPolicy::of_topic(topic.attribute("DeliveryPolicy")).topic_json()},
       {"SubscriptionsConfirmed", std::to_string(topic.subscriptions().count(State::confirmed))},
       {"SubscriptionsPending", std::to_string(topic.subscriptions().count(State::pending))},
       {"SubscriptionsDeleted", std::to_string(topic.subscriptions().count(State::deactivated))}});
  if (!topic.context.config.queue_limits.accepts_encryption) shown.erase("KmsMasterKeyId");
  if (topic.fifo) shown.insert({{"FifoTopic", "true"}, {"ContentBasedDeduplication", "false"}});
  return shown;
}

void require_same_definition(const Topic& topic, const Definition& wanted) {
  TextMap current = shown_attributes(topic);
  current.insert({{"SignatureVersion", "1"},
                  {"MaximumMessageSize", std::to_string(topic.message_bytes_max())},
                  {"TracingConfig", "PassThrough"},
                  {"FifoThroughputScope", "Topic"}});
  for (const auto& [name, value] : wanted.attributes)
    if (value != topic.attribute(name) && !same_attribute(value, value_or(current, name)))
      throw invalid("Attributes Reason: Topic already exists with different attributes");
  if (!std::ranges::includes(topic.definition().tags, wanted.tags))
    throw invalid("Tags Reason: Topic already exists with different tags");
}

}  // namespace

Definition read_definition(const Request& request, const Config& config) {
  const TopicLimits& limits = config.limits;
  TextMap attributes = request.parameters().text_map("Attributes");
  const bool fifo =
      boolean_attribute("FifoTopic", value_or(attributes, "FifoTopic", "false")) == "true";
  attributes.erase("FifoTopic");
  const std::string& name = request.topic.name;
  if (name.size() > limits.name_max || name.ends_with(".fifo") != fifo) throw invalid("Topic Name");
  for (auto& [key, value] : attributes) value = checked_attribute(key, value, fifo, config);
  return {std::move(attributes), read_tags(request, {}, limits),
          read_data_protection_policy(request, config)};
}

void check_topic_quota(Context& context, const TopicName& name) {
  const bool fifo = name.name.ends_with(".fifo");
  const Usage& usage = context.usage_of(name);
  const TopicLimits& limits = context.config.limits;
  if (fifo ? usage.fifo_topics >= limits.fifo_topics_max : usage.topics >= limits.topics_max)
    throw Rejection("TopicLimitExceeded", "The account has reached its limit of topics.", 403);
}

json::object create_topic(ActiveTopic& topic, const Request& request) {
  Definition wanted = read_definition(request, topic.context.config);
  if (topic.exists() && request.declares()) {
    for (const auto& [name, value] : wanted.attributes) set_attribute(topic, name, value);
  } else if (topic.exists()) {
    require_same_definition(topic, wanted);
  } else {
    check_topic_quota(topic.context, topic.name);
    store_without_empty_attributes(topic, std::move(wanted));
  }
  return {{"TopicArn", topic.arn}};
}

json::object get_topic_attributes(ActiveTopic& topic, const Request&) {
  return {{"Attributes", to_json(shown_attributes(topic))}};
}

json::object set_topic_attributes(ActiveTopic& topic, const Request& request) {
  const Parameters parameters = request.parameters();
  set_attribute(topic, parameters.required("AttributeName"), parameters.text("AttributeValue"));
  return {};
}

json::object add_permission(ActiveTopic& topic, const Request& request) {
  const Parameters parameters = request.parameters();
  const std::string label = parameters.required("Label");
  const auto accounts = parameters.texts("AWSAccountId");
  const auto actions = parameters.texts("ActionName");
  if (label.empty()) throw invalid("Label");
  const auto policy =
      queue::with_permission(policy_text(topic), topic.arn, label, accounts, actions);
  if (!policy) throw invalid("Statement already exists");
  if (actions.empty() || !std::ranges::all_of(actions, is_grantable))
    throw invalid("Policy statement action out of service scope!");
  if (accounts.empty() || !std::ranges::all_of(accounts, queue::is_account_id))
    throw invalid("AWSAccountId");
  set_attribute(topic, "Policy", *policy);
  return {};
}

json::object remove_permission(ActiveTopic& topic, const Request& request) {
  const std::string label = request.parameters().required("Label");
  if (label.empty()) throw invalid("Label");
  if (const auto policy = queue::without_permission(policy_text(topic), label))
    set_attribute(topic, "Policy", *policy);
  return {};
}

json::object tag_resource(ActiveTopic& topic, const Request& request) {
  Definition definition = topic.definition();
  definition.tags = read_tags(request, definition.tags, topic.limits);
  topic.store(std::move(definition));
  return {};
}

json::object untag_resource(ActiveTopic& topic, const Request& request) {
  Definition definition = topic.definition();
  for (const std::string& key : request.parameters().texts("TagKeys")) definition.tags.erase(key);
  topic.store(std::move(definition));
  return {};
}

json::object list_tags(ActiveTopic& topic, const Request&) {
  json::array tags;
  for (const auto& [key, value] : topic.definition().tags)
    tags.push_back(json::object{{"Key", key}, {"Value", value}});
  return {{"Tags", std::move(tags)}};
}

json::object get_data_protection_policy(ActiveTopic& topic, const Request&) {
  const std::string& policy = topic.definition().data_protection_policy;
  if (policy.empty()) return {};
  return {{"DataProtectionPolicy", policy}};
}

json::object put_data_protection_policy(ActiveTopic& topic, const Request& request) {
  Definition definition = topic.definition();
  definition.data_protection_policy = read_data_protection_policy(request, topic.context.config);
  topic.store(std::move(definition));
  return {};
}

}  // namespace canopy::topic
