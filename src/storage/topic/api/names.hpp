// Names and ARNs of topics and subscriptions. Pure functions.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "storage/queue/api/actions.hpp"

namespace canopy::topic {

struct TopicName {
  std::string region;
  std::string account;
  std::string name;

  std::string arn() const;
};

// These throw Rejection. `parameter` is the name that the error message uses.
TopicName parse_topic_arn(std::string_view arn, std::string_view parameter = "TopicArn");
TopicName topic_of_subscription(std::string_view subscription_arn);

// The hidden queue that holds a topic's state, and the reverse.
queue::QueueName hidden_queue(const TopicName& topic);
std::optional<TopicName> topic_of_queue(const queue::QueueName& queue);

// Parses the target of a bridge if it is "topic:NAME" or a topic's ARN.
std::optional<TopicName> parse_bridge_target(std::string_view text, const std::string& region,
                                             const std::string& account);

// Whether the text is not empty and has only ASCII letters, digits, hyphens and underscores.
bool is_identifier(std::string_view text);

// The number of characters in valid UTF-8.
std::size_t character_count(std::string_view text);

}  // namespace canopy::topic
