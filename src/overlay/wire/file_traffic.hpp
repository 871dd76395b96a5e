// Recognises the traffic of file transfers, which no pattern, queue group or log gets.
#pragma once

#include <string_view>

namespace canopy::wire {

// The first two bytes begin a content (content.hpp) that has no headers. The rest begins the
// payload of a catalog.
inline constexpr std::string_view catalog_content_prefix{"\1\0canopy-files 1\n", 17};

// A catalog travels in the group that the user has named.
inline bool is_catalog(std::string_view content) noexcept {
  return content.starts_with(catalog_content_prefix);
}

// Everything else travels in these groups.
inline bool is_companion_group(std::string_view name) noexcept { return name.contains("._files."); }

}  // namespace canopy::wire
