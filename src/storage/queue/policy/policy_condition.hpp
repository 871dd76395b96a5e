// One comparison in a policy's Condition block: an IAM condition operator and the values that it
// compares a key with. An immutable value.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "base/text/ip_range.hpp"

namespace canopy::queue {

struct ConditionOperator;

class Comparison {
 public:
  // Returns nothing if the operator is unknown, or if a value is not of the operator's type.
  static std::optional<Comparison> parse(std::string_view operator_name,
                                         const std::vector<std::string>& values);

  // `actual` is the key's value, if the request has the key. Returns nothing if that value is not
  // of the operator's type.
  std::optional<bool> evaluate(const std::optional<std::string>& actual) const;

  // A date is held as a number of seconds since 1970.
  using Operand = std::variant<std::string, double, IpRange>;

 private:
  Comparison() = default;

  bool matches_any(const Operand& actual) const;

  const ConditionOperator* operator_ = nullptr;
  bool negated_ = false;
  bool result_if_missing_ = false;
  std::vector<Operand> operands_;
};

}  // namespace canopy::queue
