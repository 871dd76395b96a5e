// A bounded summary of where keys were erased. It may cover more keys than were erased, but
// never fewer. Not thread-safe.
#pragma once

#include <map>
#include <string>
#include <string_view>

namespace canopy::store {

class ErasedRanges {
 public:
  // Both bounds are inclusive, here and in overlaps().
  void add(std::string_view first, std::string_view last);
  bool overlaps(std::string_view first, std::string_view last) const;
  bool empty() const noexcept { return by_prefix_.empty(); }

 private:
  struct Range {
    std::string first;
    std::string last;
  };
  std::map<std::string, Range, std::less<>> by_prefix_;
};

}  // namespace canopy::store
