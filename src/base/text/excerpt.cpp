#include "base/text/excerpt.hpp"

#include <algorithm>

#include "base/text.hpp"

namespace canopy {

std::string printable_excerpt(std::string_view text, std::size_t bytes_max, std::string_view kept) {
  std::string excerpt;
  while (!text.empty() && excerpt.size() < bytes_max) {
    const std::string_view character = text.substr(0, std::max<std::size_t>(utf8_size(text), 1));
    text.remove_prefix(character.size());
    if (is_printable(character) || kept.find(character) != std::string_view::npos)
      excerpt += character;
    else
      for (const char& byte : character) excerpt.append("\\x").append(to_hex({&byte, 1}));
  }
  return text.empty() ? excerpt : excerpt + "...";
}

}  // namespace canopy
