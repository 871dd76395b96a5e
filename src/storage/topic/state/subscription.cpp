#include "storage/topic/state/subscription.hpp"

#include <fmt/format.h>

#include "storage/queue/api/arn.hpp"
#include "storage/queue/api/json_members.hpp"

namespace canopy::topic {

namespace {

FilterScope parse_scope(const std::string& text) {
  if (text == "MessageBody") return FilterScope::body;
  if (text == "MessageAttributes") return FilterScope::attributes;
  throw invalid(fmt::format(
      "FilterPolicyScope: Invalid value [{}]. Please use either MessageBody or MessageAttributes",
      text));
}

std::optional<queue::QueueName> parse_redrive_target(const std::string& text) {
  if (text.empty()) return std::nullopt;
  const auto policy = parse_json_object(text);
  if (!policy) throw invalid("RedrivePolicy: failed to parse JSON.");
  auto target = queue::parse_arn(Parameters(*policy).text("deadLetterTargetArn"));
  if (!target) throw invalid("RedrivePolicy: deadLetterTargetArn is an invalid arn");
  return target;
}

}  // namespace

void Subscription::read_settings() {
  std::string& raw_text = attributes.try_emplace("RawMessageDelivery", "false").first->second;
  raw_text = boolean_attribute("RawMessageDelivery", raw_text);
  raw = raw_text == "true";
  const FilterScope scope =
      parse_scope(attributes.try_emplace("FilterPolicyScope", "MessageAttributes").first->second);
  attributes["FilterPolicy"] = normalised_filter(value_or(attributes, "FilterPolicy"));
  attributes["RedrivePolicy"] = queue::without_null_members(value_or(attributes, "RedrivePolicy"));
  std::erase_if(attributes, [](const auto& attribute) {
    return same_attribute(attribute.second, "{}") || attribute.second.empty();
  });

  const std::string filter_text = value_or(attributes, "FilterPolicy");
  filter = filter_text.empty() ? nullptr : std::make_shared<FilterPolicy>(filter_text, scope);
  dead_letter_queue = parse_redrive_target(value_or(attributes, "RedrivePolicy"));
  DeliveryPolicy().for_subscription(value_or(attributes, "DeliveryPolicy"));
  if (protocol == "sqs") target_queue = queue::parse_arn(endpoint);
}

}  // namespace canopy::topic
