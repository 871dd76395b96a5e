// Patterns of group names, for JoinOptions::pattern. Thread-safe.
//
// Dots divide a name into segments. In a pattern, the segment `*` matches any one segment, and a
// final `>` matches one or more.
#pragma once

#include <string_view>

namespace canopy {

// Explains why the text is not a valid pattern. The result is empty if it is valid.
std::string_view pattern_error(std::string_view pattern) noexcept;

// The pattern must be valid. A name with an empty segment matches no pattern.
bool pattern_matches(std::string_view pattern, std::string_view name) noexcept;

// Whether any segment is `*` or `>`.
bool looks_like_pattern(std::string_view name) noexcept;

}  // namespace canopy
