// A resource policy in IAM's policy language, for a queue or any other resource with an ARN.
// docs/security.md lists what is supported. Immutable values, safe from any thread.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "storage/queue/api/actions.hpp"
#include "storage/queue/policy/policy_statement.hpp"

namespace canopy::queue {

enum class Decision : std::uint8_t {
  implicit_deny,  // no statement applies
  allow,
  explicit_deny,  // overrides every Allow, and the rights of the owner's account
};

class Policy {
 public:
  // Returns nothing if the text is not a policy document. `service_keys` are the lower-case
  // condition keys that the service supplies in addition to the global ones.
  static std::optional<Policy> parse(std::string_view text,
                                     std::span<const std::string_view> service_keys = {});

  // Describes the first part that cannot be evaluated, if any. Such a policy fails closed.
  const std::string& problem() const noexcept { return problem_; }

  Decision evaluate(const AccessRequest& request, std::string_view resource_arn,
                    PolicyRules rules = PolicyRules::iam) const;

  bool allows(const AccessRequest& request, std::string_view resource_arn,
              PolicyRules rules = PolicyRules::iam) const {
    return evaluate(request, resource_arn, rules) == Decision::allow;
  }

 private:
  std::vector<PolicyStatement> statements_;
  std::string problem_;
};

// Names the statement for which Policy::parse() returns nothing, and its fault. Empty if the text
// has no statements or all can be read.
std::string malformed_statement(std::string_view text);

// The document as it is stored: without members that are null. A condition key keeps its null and
// so stays invalid, because dropping the condition would widen an Allow.
std::string normalised_policy(std::string text);

// AddPermission: the document with a statement more; `policy` may be empty.
// Nothing if it has one of this label.
std::optional<std::string> with_permission(std::string_view policy, const std::string& queue_arn,
                                           const std::string& label,
                                           const std::vector<AccountId>& accounts,
                                           const std::vector<std::string>& actions);

// RemovePermission: empty when no statement is left. Nothing if it has none of
// this label.
std::optional<std::string> without_permission(std::string_view policy, std::string_view label);

// Statements of a document; 0 for an empty one.
std::size_t statement_count(std::string_view policy);

}  // namespace canopy::queue
