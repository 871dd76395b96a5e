// Searches that return a pointer to what they find, or null.
#pragma once

#include <algorithm>

namespace canopy {

template <class Map, class Key>
auto* find_mapped(Map& map, const Key& key) {
  const auto found = map.find(key);
  return found == map.end() ? nullptr : &found->second;
}

// The first element whose `member` equals `value`.
template <class Range, class Value, class Member>
auto* find_by(Range& range, const Value& value, Member member) {
  const auto found = std::ranges::find(range, value, member);
  return found == range.end() ? nullptr : &*found;
}

}  // namespace canopy
