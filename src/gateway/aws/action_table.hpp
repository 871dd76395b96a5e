// The actions by name, in one fixed order for counters.
#pragma once

#include <array>
#include <cstddef>
#include <optional>
#include <string_view>

namespace canopy::gateway {

inline constexpr auto action_names = std::to_array<std::string_view>({
    "AddPermission",
    "CancelMessageMoveTask",
    "ChangeMessageVisibility",
    "ChangeMessageVisibilityBatch",
    "CreateQueue",
    "DeleteMessage",
    "DeleteMessageBatch",
    "DeleteQueue",
    "GetAPIStats",
    "GetCallerIdentity",
    "GetQueueAttributes",
    "GetQueueUrl",
    "HealthCheck",
    "ListDeadLetterSourceQueues",
    "ListMessageMoveTasks",
    "ListQueueTags",
    "ListQueues",
    "PeekMessage",
    "PurgeQueue",
    "ReceiveMessage",
    "RemovePermission",
    "SendMessage",
    "SendMessageBatch",
    "SetQueueAttributes",
    "StartMessageMoveTask",
    "TagQueue",
    "UntagQueue",
    "SNS.AddPermission",
    "SNS.ConfirmSubscription",
    "SNS.CreateTopic",
    "SNS.DeleteTopic",
    "SNS.GetCertificate",
    "SNS.GetDataProtectionPolicy",
    "SNS.GetSubscriptionAttributes",
    "SNS.GetTopicAttributes",
    "SNS.GetTopicStats",
    "SNS.GetWorkerStats",
    "SNS.ListSubscriptions",
    "SNS.ListSubscriptionsByTopic",
    "SNS.ListTagsForResource",
    "SNS.ListTopics",
    "SNS.ManageService",
    "SNS.Publish",
    "SNS.PublishBatch",
    "SNS.PutDataProtectionPolicy",
    "SNS.RemovePermission",
    "SNS.SetSubscriptionAttributes",
    "SNS.SetTopicAttributes",
    "SNS.Subscribe",
    "SNS.TagResource",
    "SNS.Unsubscribe",
    "SNS.UntagResource",
});

inline constexpr std::string_view topic_action_prefix = "SNS.";

inline bool is_topic_action(std::size_t action) noexcept {
  return action_names[action].starts_with(topic_action_prefix);
}

// The name that requests use.
inline std::string_view bare_action_name(std::size_t action) noexcept {
  return action_names[action].substr(is_topic_action(action) ? topic_action_prefix.size() : 0);
}

// Index in action_names.
inline std::optional<std::size_t> action_index(std::string_view name) noexcept {
  for (std::size_t i = 0; i < action_names.size(); ++i)
    if (action_names[i] == name) return i;
  return std::nullopt;
}

}  // namespace canopy::gateway
