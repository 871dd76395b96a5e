#include "storage/topic/policy/filter_condition.hpp"

#include <algorithm>
#include <array>
#include <cmath>
#include <limits>
#include <set>
#include <span>

#include <boost/json/serialize.hpp>
#include <fmt/format.h>

#include "base/text/ip_range.hpp"
#include "base/text/wildcard.hpp"

namespace canopy::topic {

namespace {

// Numbers are compared with five decimals, so they are scaled to whole numbers.
double scaled(const json::value& number) { return std::round(number.to_number<double>() * 1e5); }

double policy_number(const json::value& number) {
  if (std::abs(number.to_number<double>()) > 1e9)
    throw invalid_filter("Value must be between -1.0E9 and 1.0E9, inclusive");
  return scaled(number);
}

std::string token_text(const json::value& value) {
  return value.is_string() ? std::string(value.get_string()) : json::serialize(value);
}

std::string pattern_text(std::string_view name, const json::value& operand) {
  if (!operand.is_string())
    throw invalid_filter(fmt::format("{} match pattern must be a string", name));
  return std::string(operand.get_string());
}

template <class Test>
FilterCondition on_strings(Test test) {
  return {[test = std::move(test)](const json::value& value) {
    return value.is_string() && test(std::string_view(value.get_string()));
  }};
}

// The bounds are scaled and inclusive.
FilterCondition number_between(double low, double high) {
  return {[low, high](const json::value& value) {
    return value.is_number() && scaled(value) >= low && scaled(value) <= high;
  }};
}

FilterCondition prefix_condition(const json::value& operand) {
  return on_strings([prefix = pattern_text("prefix", operand)](std::string_view text) {
    return text.starts_with(prefix);
  });
}

FilterCondition suffix_condition(const json::value& operand) {
  return on_strings([suffix = pattern_text("suffix", operand)](std::string_view text) {
    return text.ends_with(suffix);
  });
}

FilterCondition ignore_case_condition(const json::value& operand) {
  const std::string lower = queue::lowered(pattern_text("equals-ignore-case", operand));
  return on_strings([lower](std::string_view text) {
    return text.size() == lower.size() && queue::lowered(text) == lower;
  });
}

// `parts` are the literal texts around the stars.
bool matches_parts(const std::vector<std::string>& parts, std::string_view text) {
  if (parts.size() == 1) return text == parts.front();
  if (!text.starts_with(parts.front())) return false;
  text.remove_prefix(parts.front().size());
  for (std::size_t i = 1; i + 1 < parts.size(); ++i) {
    const std::size_t found = text.find(parts[i]);
    if (found == std::string_view::npos) return false;
    text.remove_prefix(found + parts[i].size());
  }
  return text.ends_with(parts.back());
}

FilterCondition wildcard_condition(const json::value& operand) {
  const std::string pattern = pattern_text("wildcard", operand);
  std::vector<std::string> parts(1);
  for (std::size_t i = 0; i < pattern.size(); ++i) {
    const bool escapes = pattern[i] == '\\' && (pattern[i + 1] == '*' || pattern[i + 1] == '\\');
    if (pattern[i] == '*')
      parts.emplace_back();
    else
      parts.back() += pattern[escapes ? ++i : i];
  }
  const std::size_t stars = parts.size() - 1;
  if (stars > 3) throw invalid_filter("A wildcard pattern can not have more than 3 wildcards");
  FilterCondition condition =
      on_strings([parts](std::string_view text) { return matches_parts(parts, text); });
  condition.wildcard_patterns = 1;
  condition.wildcard_points = stars == 1 ? 1 : 3 * stars;
  return condition;
}

FilterCondition cidr_condition(const json::value& operand) {
  const std::string text = pattern_text("prefix", operand);  // Amazon's wording
  if (std::ranges::count(text, '/') != 1) throw invalid_filter("Malformed CIDR, one '/' required");
  const std::string address = text.substr(0, text.find('/'));
  const std::string bits = text.substr(address.size() + 1);
  if (bits.empty() || bits.find_first_not_of("0123456789") != std::string::npos)
    throw invalid_filter("Malformed CIDR, mask bits must be an integer");
  if (!queue::parse_ip_address(address)) throw invalid_filter("Nonstandard IP address: " + address);
  const auto range = queue::IpRange::parse(text);
  if (!range) throw invalid_filter("Malformed CIDR, too many mask bits");
  return on_strings([range](std::string_view value) {
    const auto parsed = queue::parse_ip_address(value);
    return parsed && range->contains(*parsed);
  });
}

FilterCondition exists_condition(const json::value& operand) {
  if (!operand.is_bool())
    throw invalid_filter("exists match pattern must be either true or false.");
  const bool exists = operand.get_bool();
  return {[exists](const json::value& value) { return exists && !value.is_null() && value != ""; },
          !exists};
}

// Returns the number after the comparison operator at `index`.
double numeric_operand(const json::array& terms, std::size_t index) {
  if (index + 1 < terms.size() && terms[index + 1].is_number())
    return policy_number(terms[index + 1]);
  throw invalid_filter(fmt::format("Value of {} must be numeric",
                                   terms[index] == "=" ? "equals" : token_text(terms[index])));
}

double upper_bound_of_range(const json::array& terms, double bottom) {
  const std::string comparison = token_text(terms[2]);
  if (!terms[2].is_string()) throw invalid_filter("Bad value in numeric range: " + comparison);
  if (comparison != "<" && comparison != "<=")
    throw invalid_filter("Bad numeric range operator: " + comparison);
  const double top = numeric_operand(terms, 2);
  if (bottom >= top) throw invalid_filter("Bottom must be less than top");
  if (terms.size() > 4) throw invalid_filter("Too many terms in numeric range expression");
  return comparison == "<" ? top - 1 : top;
}

FilterCondition numeric_condition(const json::value& operand) {
  constexpr double infinity = std::numeric_limits<double>::infinity();
  if (!operand.is_array()) throw invalid_filter("Value of numeric must be an array.");
  const json::array& terms = operand.get_array();
  const std::string comparison = terms.empty() ? "]" : token_text(terms[0]);
  if (terms.empty() || !terms[0].is_string())
    throw invalid_filter("Invalid member in numeric match: " + comparison);
  const bool is_lower_bound = comparison == ">" || comparison == ">=";
  if (!is_lower_bound && comparison != "=" && comparison != "<" && comparison != "<=")
    throw invalid_filter("Unrecognized numeric range operator: " + comparison);
  const double bound = numeric_operand(terms, 0);
  if (is_lower_bound)
    return number_between(comparison == ">" ? bound + 1 : bound,
                          terms.size() > 2 ? upper_bound_of_range(terms, bound) : infinity);
  if (terms.size() > 2) throw invalid_filter("Too many elements in numeric expression");
  return number_between(comparison == "=" ? bound : -infinity,
                        comparison == "<" ? bound - 1 : bound);
}

const json::key_value_pair& only_member(const json::object& expression) {
  if (expression.empty()) throw invalid_filter("Empty objects are not allowed");
  if (expression.size() > 1) throw invalid_filter("Only one key allowed in match expression");
  return *expression.begin();
}

FilterCondition one_of_literals(std::span<const json::value> literals) {
  if (literals.empty()) throw invalid_filter("Empty arrays are not allowed");
  std::set<std::string, std::less<>> strings;
  std::set<double> numbers;
  for (const json::value& literal : literals) {
    if (literal.is_string())
      strings.insert(token_text(literal));
    else if (literal.is_number())
      numbers.insert(policy_number(literal));
    else
      throw invalid_filter("Value of anything-but must be an array or single string/number value.");
  }
  return {[strings, numbers](const json::value& value) {
    if (value.is_string()) return strings.contains(std::string_view(value.get_string()));
    return value.is_number() && numbers.contains(scaled(value));
  }};
}

FilterCondition excluded_by(const json::value& operand) {
  if (const json::array* list = operand.if_array())
    return one_of_literals({list->data(), list->size()});
  if (!operand.is_object()) return one_of_literals({&operand, 1});
  const auto& pattern = only_member(operand.get_object());
  if (pattern.key() == "prefix") return prefix_condition(pattern.value());
  if (pattern.key() == "suffix") return suffix_condition(pattern.value());
  if (pattern.key() == "wildcard") return wildcard_condition(pattern.value());
  throw invalid_filter("Unsupported anything-but pattern: " + std::string(pattern.key()));
}

FilterCondition anything_but_condition(const json::value& operand) {
  FilterCondition condition = excluded_by(operand);
  condition.matches = std::not_fn(condition.matches);
  return condition;
}

struct FilterOperator {
  std::string_view name;
  FilterCondition (*parse)(const json::value& operand);
};

constexpr auto filter_operators = std::to_array<FilterOperator>({
    {"anything-but", anything_but_condition},
    {"cidr", cidr_condition},
    {"equals-ignore-case", ignore_case_condition},
    {"exists", exists_condition},
    {"numeric", numeric_condition},
    {"prefix", prefix_condition},
    {"suffix", suffix_condition},
    {"wildcard", wildcard_condition},
});

}  // namespace

Rejection invalid_filter(std::string_view reason) {
  return invalid(fmt::format("FilterPolicy: {}", reason));
}

bool is_filter_operator(std::string_view name) {
  return std::ranges::count(filter_operators, name, &FilterOperator::name) != 0;
}

FilterCondition parse_filter_condition(const json::value& entry) {
  if (entry.is_array())
    throw invalid_filter("Match value must be String, number, true, false, or null");
  if (entry.is_number()) return number_between(policy_number(entry), scaled(entry));
  if (!entry.is_object()) return {[entry](const json::value& value) { return value == entry; }};
  const auto& expression = only_member(entry.get_object());
  const std::string name(expression.key());
  for (const FilterOperator& known : filter_operators)
    if (known.name == name) return known.parse(expression.value());
  throw invalid_filter("Unrecognized match type " + name);
}

}  // namespace canopy::topic
