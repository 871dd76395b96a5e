#include "storage/topic/api/names.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "base/text.hpp"
#include "base/uuid.hpp"
#include "storage/queue/api/arn.hpp"
#include "storage/topic/api/rejection.hpp"

namespace canopy::topic {

std::string TopicName::arn() const {
  std::string text = queue::arn_of({region, account, name});
  return text.replace(text.find(":sqs:"), 5, ":sns:");
}

TopicName parse_topic_arn(std::string_view arn, std::string_view parameter) {
  constexpr std::size_t arn_bytes_max = 2'048;
  if (const auto elements = std::ranges::count(arn, ':') + 1; elements < 6)
    throw invalid(fmt::format("{} Reason: An ARN must have at least 6 elements, not {}", parameter,
                              elements));
  const queue::ArnFields fields = queue::split_arn(arn);
  if (fields.scheme != "arn" || fields.service != "sns" || fields.resource.empty() ||
      arn.size() > arn_bytes_max || !is_printable(arn))
    throw invalid(parameter);
  return {std::string(fields.region), std::string(fields.account), std::string(fields.resource)};
}

TopicName topic_of_subscription(std::string_view subscription_arn) {
  if (subscription_arn.empty()) throw no_value("SubscriptionArn");
  TopicName topic = parse_topic_arn(subscription_arn, "SubscriptionArn");
  const std::size_t colon = topic.name.find(':');
  if (colon == 0 || colon == std::string::npos || !Uuid::parse(topic.name.substr(colon + 1)))
    throw invalid("SubscriptionId");
  topic.name.resize(colon);
  return topic;
}

constexpr std::string_view hidden_prefix = "sns/";
// The hidden queue must be a standard queue, so its name must not end with ".fifo".
constexpr std::string_view hidden_suffix = ".topic";

queue::QueueName hidden_queue(const TopicName& topic) {
  return {std::string(hidden_prefix) + topic.region, topic.account,
          topic.name + std::string(hidden_suffix)};
}

std::optional<TopicName> topic_of_queue(const queue::QueueName& queue) {
  if (!queue.region.starts_with(hidden_prefix)) return std::nullopt;
  return TopicName{queue.region.substr(hidden_prefix.size()), queue.account,
                   queue.name.substr(0, queue.name.rfind(hidden_suffix))};
}

std::optional<TopicName> parse_bridge_target(std::string_view text, const std::string& region,
                                             const std::string& account) {
  constexpr std::string_view prefix = "topic:";
  if (text.starts_with(prefix))
    return TopicName{region, account, std::string(text.substr(prefix.size()))};
  try {
    return parse_topic_arn(text);
  } catch (const Rejection&) {
    return std::nullopt;
  }
}

bool is_identifier(std::string_view text) {
  constexpr std::string_view allowed =
      "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_";
  return !text.empty() && text.find_first_not_of(allowed) == std::string_view::npos;
}

std::size_t character_count(std::string_view text) {
  return std::ranges::count_if(text, [](char byte) { return (byte & 0xc0) != 0x80; });
}

}  // namespace canopy::topic
