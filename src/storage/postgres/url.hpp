// PostgreSQL connection URLs. Nothing that these functions return for display has a password.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

namespace canopy::postgres {

// libpq's keywords and their values.
using Settings = std::map<std::string, std::string>;

// What is wrong with the URL, without quoting it.
std::optional<std::string> problem_with_url(const std::string& url);
// Empty if the URL is malformed.
Settings parse_url(const std::string& url);
// One entry for each listed host. Lists of unequal length stay whole, for libpq to refuse.
std::vector<Settings> split_hosts(const Settings& settings);
// Hides anything that could be a password, even in a malformed URL.
std::string redact_url(const std::string& url);

}  // namespace canopy::postgres
