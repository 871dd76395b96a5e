#include "storage/queue/state/authorization.hpp"

#include <algorithm>
#include <array>
#include <string>
#include <utility>

#include <fmt/format.h>

#include "storage/queue/api/arn.hpp"

namespace canopy::queue {

namespace {

// No policy can grant these actions to another account.
bool owner_only(std::string_view action) {
  constexpr auto actions = std::to_array<std::string_view>(
      {"AddPermission", "CancelMessageMoveTask", "CreateQueue", "DeleteQueue",
       "ListMessageMoveTasks", "ListQueueTags", "RemovePermission", "SetQueueAttributes",
       "StartMessageMoveTask", "TagQueue", "UntagQueue"});
  return std::ranges::find(actions, action) != std::end(actions);
}

}  // namespace

std::optional<Error> check_access(const Queue& queue, const Caller& caller, std::string_view action,
                                  Millis now, const Limits& limits) {
  const bool is_owner = caller.account == queue.definition.name.account;
  const bool relaxed = caller.local || limits.relaxed_policies;
  if (is_owner && (relaxed || !queue.policy)) return std::nullopt;
  const bool from_topic = !caller.source_arn.empty();
  if (from_topic && limits.relaxed_policies) return std::nullopt;

  const std::string arn = arn_of(queue.definition.name);
  const AccessRequest request{.action = action,
                              .account = caller.account,
                              .principal = caller.principal,
                              .source_arn = caller.source_arn,
                              .source_account = split_arn(caller.source_arn).account,
                              .calling_service = from_topic ? "sns.amazonaws.com" : "",
                              .source_ip = caller.source_ip,
                              .secure_transport = caller.secure_transport,
                              .epoch_seconds = now / second_ms,
                              .resource_tags = &queue.definition.tags};
  Decision decision = Decision::implicit_deny;
  std::string hint;
  if (queue.policy && (is_owner || !owner_only(action))) {
    decision = queue.policy->evaluate(request, arn);
    if (decision == Decision::allow || (is_owner && decision == Decision::implicit_deny))
      return std::nullopt;
    if (relaxed && queue.policy->allows(request, arn, PolicyRules::relaxed)) return std::nullopt;
    hint = queue.policy->problem();
  }
  std::string message =
      fmt::format("User: {} is not authorized to perform: sqs:{} on resource: {}",
                  from_topic ? caller.principal : principal_arn(request, arn), action, arn);
  if (decision == Decision::explicit_deny)
    message += " with an explicit deny in a resource-based policy";
  return Error{ErrorCode::access_denied, std::move(message), std::move(hint)};
}

}  // namespace canopy::queue
