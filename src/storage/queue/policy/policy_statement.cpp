#include "storage/queue/policy/policy_statement.hpp"

#include <algorithm>

#include "base/text/wildcard.hpp"
#include "storage/queue/api/arn.hpp"

namespace canopy::queue {

namespace {

class StatementMatcher {
 public:
  StatementMatcher(const PolicyStatement& statement, const AccessRequest& request,
                   std::string_view resource_arn, PolicyRules rules)
      : statement_(statement),
        request_(request),
        resource_arn_(resource_arn),
        relaxed_(rules == PolicyRules::relaxed) {}

  bool matches() const {
    if (statement_.ambiguous && statement_.allow && !relaxed_) return false;
    return matches_principal() && matches_action() && matches_resource() &&
           std::ranges::all_of(statement_.conditions,
                               [this](const auto& condition) { return holds(condition); });
  }

 private:
  template <class Value, class Predicate>
  static bool matches_element(const PolicyStatement::Element<Value>& element, Predicate predicate) {
    return std::ranges::any_of(element.values, predicate) != element.negated;
  }

  bool result_if_unknown() const { return !statement_.allow; }

  bool matches_principal() const {
    return matches_element(statement_.principals,
                           [this](const auto& named) { return is_caller(named); });
  }

  bool is_caller(const PolicyStatement::Principal& named) const {
    if (named.type == "Service" && !request_.calling_service.empty())
      return named.name == "*" || named.name == request_.calling_service;
    if (named.type != "AWS" && !relaxed_) return false;
    if (named.name == "*") return true;
    if (request_.account.empty()) return false;
    if (named.name == request_.account) return account_covers_caller();
    // A bare user name does not say which account is meant, so it can only restrict access.
    if (named.name == request_.principal)
      return relaxed_ || statement_.allow == statement_.principals.negated;
    const ArnFields arn = split_arn(named.name);
    if (arn.account != request_.account) return false;
    if (arn.resource == "root") return account_covers_caller();
    return (relaxed_ || arn.resource.starts_with("user/")) &&
           arn.resource.ends_with("/" + std::string(request_.principal));
  }

  // NotPrincipal exempts a user from a Deny only if it lists that user, not just the account.
  bool account_covers_caller() const {
    return relaxed_ || statement_.allow || !statement_.principals.negated ||
           request_.is_root_user();
  }

  bool matches_action() const {
    const std::string action = std::string(request_.service).append(":").append(request_.action);
    return matches_element(statement_.actions, [&](const std::string& pattern) {
      return matches_pattern(pattern, action);
    });
  }

  bool matches_resource() const {
    const auto& resources = statement_.resources;
    if (resources.values.empty() || (relaxed_ && resources.negated)) return true;
    if (statement_.resource_has_variable && !relaxed_) return result_if_unknown();
    const LetterCase letter_case = relaxed_ ? LetterCase::ignored : LetterCase::significant;
    return matches_element(resources, [&](const std::string& pattern) {
      return matches_pattern(pattern, resource_arn_, letter_case);
    });
  }

  bool holds(const PolicyStatement::Condition& condition) const {
    if (relaxed_) {
      if (condition.key != "aws:principalaccount")
        return condition.operator_name.ends_with("IfExists");
      const std::string& name = condition.operator_name;
      if (!condition.comparison || !(name.starts_with("String") || name.starts_with("Arn")))
        return false;
    }
    if (!condition.comparison) return result_if_unknown();
    return condition.comparison->evaluate(condition_value(condition.key, request_, resource_arn_))
        .value_or(result_if_unknown());
  }

  const PolicyStatement& statement_;
  const AccessRequest& request_;
  std::string_view resource_arn_;
  bool relaxed_;
};

}  // namespace

bool PolicyStatement::applies_to(const AccessRequest& request, std::string_view resource_arn,
                                 PolicyRules rules) const {
  return StatementMatcher(*this, request, resource_arn, rules).matches();
}

}  // namespace canopy::queue
