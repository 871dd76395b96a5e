#include "overlay/scribe/publish/root_cache.hpp"

#include <algorithm>

namespace canopy::scribe {

CachedRoot* RootCache::use(const Id& group) {
  const auto found = roots_.find(group);
  if (found == roots_.end()) return nullptr;
  found->second.used = ++uses_;
  return &found->second;
}

void RootCache::set(const Id& group, PeerRef root, MonoTime now, bool ordered,
                    std::uint32_t window) {
  if (capacity_ == 0) return;
  if (roots_.size() >= capacity_ && !roots_.contains(group)) make_room();
  roots_[group] = {root, now, ordered, ++uses_, window};
}

// Drops a sixteenth of the entries, so that the search is rare.
void RootCache::make_room() {
  std::vector<std::uint64_t> uses;
  uses.reserve(roots_.size());
  for (const auto& [group, cached] : roots_) uses.push_back(cached.used);
  const auto last = uses.begin() + static_cast<std::ptrdiff_t>(uses.size() / 16);
  std::ranges::nth_element(uses, last);
  boost::unordered::erase_if(roots_, [&](const auto& entry) { return entry.second.used <= *last; });
}

void RootCache::forget(const Id& group, PeerRef root) {
  const auto found = roots_.find(group);
  if (found != roots_.end() && found->second.root == root) roots_.erase(found);
}

void RootCache::forget_peer(PeerRef root) {
  boost::unordered::erase_if(roots_, [&](const auto& entry) { return entry.second.root == root; });
}

}  // namespace canopy::scribe
