// Splits the lists that users type, and notices those that would become one odd name. Such names
// are valid and may be in use, so they get a warning instead of an error.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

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

// Splits at each comma that a principal of an access list follows, such as "peer:b". Any other
// comma belongs to a name.
std::vector<std::string_view> split_principals(std::string_view list);

// Whether the name has a usual separator or a blank in it.
bool looks_like_list(std::string_view name) noexcept;

// These return a warning, or an empty text.
std::string principals_warning(std::string_view list);
// `kind` says what the name is taken for, and `remedy` how to give several.
std::string name_warning(std::string_view name, std::string_view kind, std::string_view remedy);
std::string subjects_warning(const std::vector<std::string>& subjects);
// For KEY=VALUE, whose value may seem to contain further pairs.
std::string pair_warning(std::string_view pair);

}  // namespace canopy
