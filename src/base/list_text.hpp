// Splits option values whose elements can contain NAME={JSON}.
#pragma once

#include <cstddef>
#include <string_view>

namespace canopy {

// Like text.find_first_of(separators), but skips JSON objects that directly follow an equals sign.
inline std::size_t find_separator(std::string_view text, std::string_view separators) noexcept {
  std::size_t depth = 0;
  bool in_string = false;
  for (std::size_t i = 0; i < text.size(); ++i) {
    const char c = text[i];
    if (depth == 0) {
      if (separators.find(c) != std::string_view::npos) return i;
      if (text.substr(0, i + 1).ends_with("={")) depth = 1;
    } else if (c == '\\') {
      ++i;
    } else if (c == '"') {
      in_string = !in_string;
    } else if (!in_string && c == '{') {
      ++depth;
    } else if (!in_string && c == '}') {
      --depth;
    }
  }
  return std::string_view::npos;
}

}  // namespace canopy
