#include "gateway/bridges/loop_finder.hpp"

#include <algorithm>
#include <array>
#include <cstddef>
#include <deque>
#include <set>
#include <utility>

#include <canopy/message.hpp>
#include <canopy/pattern.hpp>

namespace canopy::detail {

namespace {

std::string place_text(const Hop::Place& place) {
  constexpr std::array kinds{"group ", "queue ", "topic "};
  return kinds.at(std::to_underlying(place.kind)) +
         GroupName{place.name, place.creator}.to_string();
}

// Whether `hop` passes on what arrives at `place`.
bool takes_from(const Hop& hop, const Hop::Place& place) {
  if (hop.from.kind != place.kind || hop.from.creator != place.creator) return false;
  const auto matches = [&](const std::string& pattern) {
    return pattern_matches(pattern, place.name);
  };
  return (hop.from == place || std::ranges::any_of(hop.subjects, matches)) &&
         (hop.filter.empty() || matches(hop.filter));
}

}  // namespace

std::string find_loop(std::span<const Hop> hops) {
  if (hops.empty()) return {};
  struct Path {
    std::size_t last_hop = 0;
    bool has_queue = false;
    std::string text;  // up to where the last hop begins
  };
  std::deque<Path> paths{{0, false, place_text(hops.front().from)}};
  std::set<std::pair<std::size_t, bool>> visited;
  for (; !paths.empty(); paths.pop_front()) {
    const Path& path = paths.front();
    const Hop::Place& end = hops[path.last_hop].to;
    const bool has_queue = path.has_queue || end.kind == Hop::Place::Kind::queue;
    for (std::size_t next = 0; next < hops.size(); ++next) {
      if (!takes_from(hops[next], end) || !visited.emplace(next, has_queue).second) continue;
      std::string text = path.text + " -> " + place_text(end);
      if (hops[next].from != end) text += " -> " + place_text(hops[next].from);  // which stores it
      if (next == 0 && has_queue) return text;
      if (next != 0) paths.push_back({next, has_queue, std::move(text)});
    }
  }
  return {};
}

}  // namespace canopy::detail
