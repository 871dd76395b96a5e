// One entry in the list of a filter policy's key: a literal or an operator.
#pragma once

#include <functional>
#include <string_view>

#include "storage/topic/api/parameters.hpp"
#include "storage/topic/api/rejection.hpp"

namespace canopy::topic {

struct FilterCondition {
  std::function<bool(const json::value&)> matches;  // takes a scalar
  bool matches_missing = false;
  // These count towards the policy's limit on wildcards.
  std::size_t wildcard_patterns = 0;
  std::size_t wildcard_points = 0;
};

// Throws Rejection.
FilterCondition parse_filter_condition(const json::value& entry);

bool is_filter_operator(std::string_view name);

Rejection invalid_filter(std::string_view reason);

}  // namespace canopy::topic
