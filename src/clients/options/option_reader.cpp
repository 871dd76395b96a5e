#include "clients/options/option_reader.hpp"

#include <algorithm>

#include <fmt/format.h>

namespace canopy::clients {

std::string spelled(std::string_view name, Dialect dialect) {
  std::string text(name);
  if (dialect == in_http) std::ranges::replace(text, '-', '_');
  return dialect == in_command ? "--" + text : text;
}

std::string quoted_term(std::string_view term, Dialect dialect) {
  const std::size_t sign = term.find('=');
  const std::string name = spelled(term.substr(0, sign), dialect);
  std::string text = dialect == in_http ? "'" + name + "'" : name;
  if (sign != term.npos)
    text.append(dialect == in_command ? " " : "=").append(term.substr(sign + 1));
  return text;
}

void GivenOptions::refuse(const OptionSpec& option, const std::string& value,
                          const BadValue& problem) const {
  const std::string name = quoted_term(option.name, source_.dialect());
  const auto& [expected, reason] = problem;
  if (source_.dialect() == in_http)
    return source_.refuse(name +
                          (reason.empty() ? " must be " + expected : " is invalid: " + reason));
  source_.refuse(reason.empty()
                     ? fmt::format("{}: '{}' is not allowed: give {}", name, value, expected)
                     : fmt::format("invalid {} '{}': {}", name, value, reason));
}

bool GivenOptions::has(std::string_view term) const {
  const std::size_t sign = term.find('=');
  return std::ranges::any_of(given_, [&](const auto& option) {
    return option.first == term.substr(0, sign) &&
           (sign == term.npos || option.second == term.substr(sign + 1));
  });
}

void GivenOptions::check(const std::vector<OptionRule>& rules) const {
  if (given_.empty()) return;
  const Dialect dialect = source_.dialect();
  for (const OptionRule& rule : rules) {
    if ((rule.dialects & dialect) == 0 || !has(rule.term) || has(rule.unless)) continue;
    const bool needs = rule.relation == OptionRule::needs;
    for (const std::string_view other : rule.others)
      if (has(other) != needs)
        source_.refuse(quoted_term(rule.term, dialect) +
                       (needs ? " needs " : " cannot be combined with ") +
                       quoted_term(other, dialect).append(rule.explanation));
  }
}

}  // namespace canopy::clients
