#include "storage/store/erased_ranges.hpp"

#include <algorithm>

#include "storage/store/rocks_format.hpp"

namespace canopy::store {

void ErasedRanges::add(std::string_view first, std::string_view last) {
  constexpr std::size_t families_max = 1024;  // further ranges are merged by their first byte
  const std::string_view prefix =
      first.substr(0, by_prefix_.size() < families_max ? key_family_bytes : 1);
  const auto found = by_prefix_.find(prefix);
  if (found == by_prefix_.end()) {
    by_prefix_.emplace(prefix, Range{std::string(first), std::string(last)});
    return;
  }
  Range& range = found->second;
  if (first < range.first) range.first = first;
  if (last > range.last) range.last = last;
}

bool ErasedRanges::overlaps(std::string_view first, std::string_view last) const {
  return std::ranges::any_of(by_prefix_, [&](const auto& entry) {
    return entry.second.first <= last && first <= entry.second.last;
  });
}

}  // namespace canopy::store
