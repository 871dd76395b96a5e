// The rule for a consumer's filter: no subscription may skip a message that the stored one matches.
#pragma once

#include <algorithm>
#include <string_view>

namespace canopy::durable {

// Whether `filter` matches every name that `stored` does. An empty filter matches all names.
inline bool filter_covers(std::string_view filter, std::string_view stored) {
  if (filter.empty() || filter == ">") return true;
  const auto take = [](std::string_view& pattern) {
    const std::string_view segment = pattern.substr(0, pattern.find('.'));
    pattern.remove_prefix(std::min(pattern.size(), segment.size() + 1));
    return segment;
  };
  while (!filter.empty() && !stored.empty()) {
    const std::string_view wide = take(filter);
    const std::string_view narrow = take(stored);
    if (wide == ">") return true;
    if (narrow == ">" || (wide != "*" && wide != narrow)) return false;
  }
  return filter.empty() && stored.empty();
}

}  // namespace canopy::durable
