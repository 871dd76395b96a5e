// Parts of the daemon's reports that several commands print.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include <boost/json/object.hpp>

namespace canopy::tools {

// A member's escaped text, or "-" if it is absent.
std::string listed_text(const boost::json::value& row, std::string_view name);
std::uint64_t listed_number(const boost::json::value& row, std::string_view name);
// Names the peers that are missing from a list of the whole cluster, and returns the exit status.
int report_missing(const boost::json::object& list);

inline std::string or_dash(const std::string& text) { return text.empty() ? "-" : text; }
// As in "3h 20min".
std::string elapsed_text(std::uint64_t milliseconds);
std::string age_limit_text(std::uint64_t age_ms);
std::string size_limit_text(std::uint64_t bytes);

}  // namespace canopy::tools
