// Parses JSON that a user wrote, following the rules of text_reader.hpp.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include <boost/json/value.hpp>

namespace canopy {

// Throws std::runtime_error with the line, the column and the likely cause of a syntax error.
boost::json::value parse_json_text(std::string_view text);

// Describes the error at which a parser with the given depth limit stopped, in the same way.
std::string describe_json_error(std::string_view text, std::size_t offset,
                                const boost::system::error_code& error, std::size_t depth_max);

}  // namespace canopy
