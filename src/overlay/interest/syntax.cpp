// Implements <canopy/pattern.hpp>: the syntax of patterns, and the definition of matching.
#include <canopy/pattern.hpp>

#include "base/text.hpp"

namespace canopy {
namespace {

// Removes the first segment and its dot from the text.
std::string_view take_segment(std::string_view& text) noexcept {
  const std::string_view segment = text.substr(0, text.find('.'));
  text.remove_prefix(segment.size() + (segment.size() < text.size() ? 1 : 0));
  return segment;
}

bool is_wildcard(std::string_view segment) noexcept { return segment == "*" || segment == ">"; }

bool has_empty_segment(std::string_view text) noexcept {
  return text.starts_with('.') || text.ends_with('.') || text.find("..") != std::string_view::npos;
}

}  // namespace

std::string_view pattern_error(std::string_view pattern) noexcept {
  if (!is_valid_name(pattern)) return "a pattern must be 1 to 255 bytes of printable text";
  if (has_empty_segment(pattern)) return "a pattern cannot have an empty segment";
  while (!pattern.empty()) {
    const std::string_view segment = take_segment(pattern);
    if (segment.find_first_of("*>") == std::string_view::npos) continue;
    if (!is_wildcard(segment)) return "a wildcard must be a whole segment, as in 'orders.*.paid'";
    if (segment == ">" && !pattern.empty()) return "'>' must be the last segment";
  }
  return {};
}

bool pattern_matches(std::string_view pattern, std::string_view name) noexcept {
  if (has_empty_segment(name)) return false;
  while (!pattern.empty() && !name.empty()) {
    const std::string_view wanted = take_segment(pattern);
    if (wanted == ">") return true;
    if (take_segment(name) != wanted && wanted != "*") return false;
  }
  return pattern.empty() && name.empty();
}

bool looks_like_pattern(std::string_view name) noexcept {
  while (!name.empty()) {
    if (is_wildcard(take_segment(name))) return true;
  }
  return false;
}

}  // namespace canopy
