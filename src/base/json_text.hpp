// Parses JSON that a user wrote, following the rules of text_reader.hpp.
#pragma once

#include <string_view>

#include <boost/json/value.hpp>

namespace canopy {

// Throws std::runtime_error with the line, the column and the likely cause of a syntax error.
boost::json::value parse_json_text(std::string_view text);

}  // namespace canopy
