#include "storage/queue/policy/policy_condition.hpp"

#include <algorithm>
#include <array>
#include <cmath>
#include <functional>
#include <utility>

#include "base/iso_time.hpp"
#include "base/number.hpp"
#include "base/text/wildcard.hpp"
#include "storage/queue/api/arn.hpp"

namespace canopy::queue {

using Operand = Comparison::Operand;

struct ConditionOperator {
  std::string_view name;
  std::string_view negated_name;  // empty if IAM has no such operator
  std::optional<Operand> (*parse)(const std::string& text);
  bool (*matches)(const Operand& actual, const Operand& expected);
};

namespace {

std::optional<Operand> as_text(const std::string& text) { return text; }

std::optional<Operand> as_folded_text(const std::string& text) { return lowered(text); }

std::optional<Operand> as_boolean(const std::string& text) {
  std::string folded = lowered(text);
  if (folded != "true" && folded != "false") return std::nullopt;
  return folded;
}

std::optional<Operand> as_number(const std::string& text) {
  const auto number = read_decimal<double>(text);
  if (!number || !std::isfinite(*number)) return std::nullopt;
  return *number;
}

std::optional<Operand> as_date(const std::string& text) {
  // Four digits are a year. Any other number counts seconds.
  if (const auto seconds = parse_iso_time(text.size() == 4 ? text + "-01" : text)) return *seconds;
  return as_number(text);
}

std::optional<Operand> as_ip_range(const std::string& text) { return IpRange::parse(text); }

bool same_text(const Operand& actual, const Operand& expected) {
  return std::get<std::string>(actual) == std::get<std::string>(expected);
}

bool text_like(const Operand& actual, const Operand& expected) {
  return matches_pattern(std::get<std::string>(expected), std::get<std::string>(actual),
                         LetterCase::significant);
}

// In a pattern with all six fields, a wildcard stays within its field.
bool arn_like(const Operand& actual, const Operand& expected) {
  const ArnFields pattern = split_arn(std::get<std::string>(expected));
  if (pattern.resource.empty()) return text_like(actual, expected);
  const ArnFields arn = split_arn(std::get<std::string>(actual));
  constexpr std::array fields{&ArnFields::scheme, &ArnFields::partition, &ArnFields::service,
                              &ArnFields::region, &ArnFields::account,   &ArnFields::resource};
  return std::ranges::all_of(fields, [&](auto field) {
    return matches_pattern(pattern.*field, arn.*field, LetterCase::significant);
  });
}

bool in_ip_range(const Operand& actual, const Operand& expected) {
  return std::get<IpRange>(expected).contains(std::get<IpRange>(actual).base());
}

template <class Compare>
bool ordered(const Operand& actual, const Operand& expected) {
  return Compare()(std::get<double>(actual), std::get<double>(expected));
}

constexpr auto condition_operators = std::to_array<ConditionOperator>({
    {"StringEquals", "StringNotEquals", as_text, same_text},
    {"StringEqualsIgnoreCase", "StringNotEqualsIgnoreCase", as_folded_text, same_text},
    {"StringLike", "StringNotLike", as_text, text_like},
    {"ArnEquals", "ArnNotEquals", as_text, arn_like},
    {"ArnLike", "ArnNotLike", as_text, arn_like},
    {"Bool", "", as_boolean, same_text},
    {"Null", "", as_boolean, same_text},
    {"IpAddress", "NotIpAddress", as_ip_range, in_ip_range},
    {"NumericEquals", "NumericNotEquals", as_number, ordered<std::equal_to<>>},
    {"NumericLessThan", "", as_number, ordered<std::less<>>},
    {"NumericLessThanEquals", "", as_number, ordered<std::less_equal<>>},
    {"NumericGreaterThan", "", as_number, ordered<std::greater<>>},
    {"NumericGreaterThanEquals", "", as_number, ordered<std::greater_equal<>>},
    {"DateEquals", "DateNotEquals", as_date, ordered<std::equal_to<>>},
    {"DateLessThan", "", as_date, ordered<std::less<>>},
    {"DateLessThanEquals", "", as_date, ordered<std::less_equal<>>},
    {"DateGreaterThan", "", as_date, ordered<std::greater<>>},
    {"DateGreaterThanEquals", "", as_date, ordered<std::greater_equal<>>},
});

}  // namespace

std::optional<Comparison> Comparison::parse(std::string_view operator_name,
                                            const std::vector<std::string>& values) {
  constexpr std::string_view if_exists_suffix = "IfExists";
  std::string_view name = operator_name;
  const bool for_all = name.starts_with("ForAllValues:");
  const bool for_any = name.starts_with("ForAnyValue:");
  if (for_all || for_any) name.remove_prefix(name.find(':') + 1);
  const bool if_exists = name.ends_with(if_exists_suffix);
  if (if_exists) name.remove_suffix(if_exists_suffix.size());
  if (name.empty() || values.empty() || (name == "Null" && name != operator_name))
    return std::nullopt;

  Comparison comparison;
  for (const ConditionOperator& known : condition_operators)
    if (name == known.name || name == known.negated_name) comparison.operator_ = &known;
  if (comparison.operator_ == nullptr) return std::nullopt;
  comparison.negated_ = name == comparison.operator_->negated_name;
  // Every key has at most one value, so the set qualifiers matter only for a missing key.
  comparison.result_if_missing_ = if_exists || for_all || (comparison.negated_ && !for_any);
  for (const std::string& value : values) {
    auto operand = comparison.operator_->parse(value);
    if (!operand) return std::nullopt;
    comparison.operands_.push_back(*std::move(operand));
  }
  return comparison;
}

std::optional<bool> Comparison::evaluate(const std::optional<std::string>& actual) const {
  if (operator_->name == "Null") return matches_any(std::string(actual ? "false" : "true"));
  if (!actual) return result_if_missing_;
  const auto value = operator_->parse(*actual);
  if (!value) return std::nullopt;
  return matches_any(*value) != negated_;
}

bool Comparison::matches_any(const Operand& actual) const {
  return std::ranges::any_of(
      operands_, [&](const Operand& expected) { return operator_->matches(actual, expected); });
}

}  // namespace canopy::queue
