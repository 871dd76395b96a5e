#include "overlay/interest/unannounced_groups.hpp"

#include <canopy/pattern.hpp>

namespace canopy::interest {

void UnannouncedGroups::build(ByName all) {
  groups_ = std::move(all);
  is_built_ = true;
  size_max_ = 2 * groups_.size() + growth_min;
}

void UnannouncedGroups::note(const wire::GroupName& name, const Id& group) {
  if (!is_built_) return;
  if (groups_.size() >= size_max_) {
    groups_.clear();
    is_built_ = false;
    return;
  }
  groups_.emplace(std::pair(name.creator, name.name), group);
}

void UnannouncedGroups::take_matching(const wire::GroupName& pattern, std::vector<Id>& found) {
  const std::string prefix = pattern.name.substr(0, pattern.name.find_first_of("*>"));
  auto next = groups_.lower_bound({pattern.creator, prefix});
  while (next != groups_.end()) {
    const auto& [creator, name] = next->first;
    if (creator != pattern.creator || !name.starts_with(prefix)) break;
    if (pattern_matches(pattern.name, name)) {
      found.push_back(next->second);
      next = groups_.erase(next);
    } else {
      ++next;
    }
  }
}

}  // namespace canopy::interest
