// Stops loops between topics and groups. A message carries a trail with a short hash of every topic
// and group that it has passed, and enters none of them again. Pure functions.
#pragma once

#include <string>
#include <string_view>

#include "base/crypto.hpp"
#include "base/text.hpp"
#include "base/text/own_headers.hpp"

namespace canopy::topic {

// `place` is a topic's ARN or a group's NAME@CREATOR.
inline std::string trail_mark(std::string_view place) {
  return to_hex(view_of(sha256(place)).substr(0, 8)) + '.';
}

inline bool has_passed(std::string_view trail, std::string_view place) {
  return trail.find(trail_mark(place)) != std::string_view::npos;
}

inline bool may_enter(std::string_view trail, std::string_view place) {
  constexpr std::size_t places_max = 16;
  const std::string mark = trail_mark(place);
  return trail.size() < places_max * mark.size() && trail.find(mark) == std::string_view::npos;
}

}  // namespace canopy::topic
