// One statement of a policy, and the rules by which it applies to a request. A plain value.
//
// Evaluation fails closed: a part that cannot be evaluated counts as a match in a Deny statement
// and as a mismatch in an Allow statement.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "storage/queue/policy/policy_condition.hpp"
#include "storage/queue/policy/policy_context.hpp"

namespace canopy::queue {

enum class PolicyRules : std::uint8_t {
  iam,
  // For callers that can choose their identity anyway. Conditions see only the caller's account,
  // resources match in any letter case, and NotResource is ignored.
  relaxed,
};

struct PolicyStatement {
  // An element such as Action, or its negation such as NotAction.
  template <class Value>
  struct Element {
    std::vector<Value> values;
    bool negated = false;
  };
  struct Principal {
    std::string type;  // "AWS", "Service", "Federated" or "CanonicalUser"
    std::string name;
  };
  struct Condition {
    std::string operator_name;
    std::string key;                       // in lower case
    std::optional<Comparison> comparison;  // empty if the condition cannot be evaluated
  };

  bool applies_to(const AccessRequest& request, std::string_view resource_arn,
                  PolicyRules rules) const;

  bool allow = false;
  bool ambiguous = false;  // it has an unknown, empty or contradictory element
  bool resource_has_variable = false;
  Element<Principal> principals;
  Element<std::string> actions;
  Element<std::string> resources;  // no values: every resource
  std::vector<Condition> conditions;
};

}  // namespace canopy::queue
