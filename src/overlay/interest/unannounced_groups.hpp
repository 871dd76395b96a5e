// This peer's groups that have no entry in the table, sorted by name so that a new pattern finds
// its matches quickly.
//
// It is a cache, which is built when the first pattern arrives. It may still list groups that have
// ended, so it is dropped when it has more than doubled. No I/O. Not thread-safe.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "overlay/wire/scribe_messages.hpp"

namespace canopy::interest {

class UnannouncedGroups {
 public:
  using ByName = std::map<std::pair<std::string, std::string>, Id>;  // by creator and name
  static constexpr std::size_t growth_min = 10'000;

  bool is_built() const noexcept { return is_built_; }
  void build(ByName all);
  // Adds a group, unless the cache is not built.
  void note(const wire::GroupName& name, const Id& group);
  // Removes the groups that the pattern matches, and appends them to `found`.
  void take_matching(const wire::GroupName& pattern, std::vector<Id>& found);

 private:
  ByName groups_;  // It is empty unless the cache is built.
  bool is_built_ = false;
  std::size_t size_max_ = 0;
};

}  // namespace canopy::interest
