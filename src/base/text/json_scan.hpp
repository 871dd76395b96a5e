// Linear passes over JSON text that build no document, for input that is too large or too deep to
// be parsed as it is. They do not validate the text. Pure functions.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

namespace canopy {

struct JsonCountLimits {
  std::size_t elements_max;  // of one array
  std::size_t values_max;    // elements and members in the whole text
};

struct JsonExcess {
  std::string message;          // names the limit and the position
  std::string_view member;      // the member of the outermost object in which it was passed
  std::size_t member_size = 0;  // how many elements that member had until then
};

// Stops at the first value that is past a limit.
std::optional<JsonExcess> find_json_excess(std::string_view text, JsonCountLimits limits);

// Rewrites valid JSON that a parser would refuse, for a reader that only looks for scalars by the
// names of the members around them. An array within an array is merged into it, and containers that
// are still deeper than `depth_max` become {}. Unpaired surrogates become U+FFFD.
std::string flattened_json(std::string_view text, std::size_t depth_max);

}  // namespace canopy
