#include "storage/topic/handlers/access.hpp"

#include <algorithm>

#include <fmt/format.h>

namespace canopy::topic {

namespace {

constexpr auto default_policy_actions = std::to_array<std::string_view>(
    {"GetTopicAttributes", "SetTopicAttributes", "AddPermission", "RemovePermission", "DeleteTopic",
     "Subscribe", "ListSubscriptionsByTopic", "Publish"});
constexpr auto other_grantable_actions = std::to_array<std::string_view>(
    {"GetDataProtectionPolicy", "PutDataProtectionPolicy", "ListTagsForResource", "Receive"});

std::string_view policy_action(std::string_view action) {
  if (action == "PublishBatch") return "Publish";
  return action == "GetTopicStats" ? "GetTopicAttributes" : action;
}

queue::Decision evaluate_policy(const Topic& topic, const Request& request,
                                queue::PolicyRules rules) {
  if (!topic.policy()) return queue::Decision::implicit_deny;
  TextMap keys;
  if (request.action == "Subscribe") {
    keys["sns:protocol"] = request.parameters().text("Protocol");
    keys["sns:endpoint"] = request.parameters().text("Endpoint");
  }
  const queue::Caller& caller = request.caller;
  return topic.policy()->evaluate({.action = policy_action(request.action),
                                   .account = caller.account,
                                   .principal = caller.principal,
                                   .source_account = caller.account,
                                   .service = "sns",
                                   .source_ip = caller.source_ip,
                                   .secure_transport = caller.secure_transport,
                                   .epoch_seconds = topic.host.now() / second_ms,
                                   .resource_tags = &topic.definition().tags,
                                   .service_keys = &keys},
                                  topic.arn, rules);
}

}  // namespace

void authorize(const Topic& topic, const Request& request) {
  using queue::Decision;
  const bool relaxed = request.caller.local || topic.context.config.queue_limits.relaxed_policies;
  const std::string_view action = policy_action(request.action);
  const auto decide = [&](queue::PolicyRules rules) {
    return evaluate_policy(topic, request, rules);
  };
  if (request.caller.account == topic.name.account) {
    if (relaxed || decide(queue::PolicyRules::iam) != Decision::explicit_deny) return;
  } else if (is_grantable(action)) {
    if (decide(queue::PolicyRules::iam) == Decision::allow) return;
    if (relaxed && decide(queue::PolicyRules::relaxed) == Decision::allow) return;
  }
  throw not_authorized(request.caller, action, topic.arn);
}

std::string principal_of(const queue::Caller& caller, const std::string& resource) {
  return queue::principal_arn({{}, caller.account, caller.principal}, resource);
}

Rejection not_authorized(const queue::Caller& caller, std::string_view action,
                         const std::string& resource) {
  const std::string user = caller.account.empty() ? "anonymous" : principal_of(caller, resource);
  return {"AuthorizationError",
          fmt::format("User: {} is not authorized to perform: SNS:{} on resource: {}", user, action,
                      resource),
          403};
}

bool is_grantable(std::string_view action) {
  return std::ranges::count(default_policy_actions, action) +
             std::ranges::count(other_grantable_actions, action) !=
         0;
}

std::string policy_text(const Topic& topic) {
  if (topic.policy()) return topic.attribute("Policy");
  return fmt::format(R"({{"Version":"2008-10-17","Id":"__default_policy_ID","Statement":[{{)"
                     R"("Sid":"__default_statement_ID","Effect":"Allow","Principal":{{"AWS":"*"}},)"
                     R"("Action":["SNS:{}"],"Resource":"{}",)"
                     R"("Condition":{{"StringEquals":{{"AWS:SourceOwner":"{}"}}}}}}]}})",
                     fmt::join(default_policy_actions, R"(","SNS:)"), topic.arn,
                     topic.name.account);
}

}  // namespace canopy::topic
