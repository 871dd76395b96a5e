// Ranks things by how busy they have been lately, so that a bounded report shows the busy ones. It
// is updated when the report is made, and costs nothing per event.
#pragma once

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <functional>
#include <vector>

namespace canopy::queue {

class Activity {
 public:
  static constexpr double half_life_ms = 300'000;

  // Takes a total that only grows, and returns the number of recent events, rounded up. Events
  // count as having happened at the first update that sees them.
  std::uint64_t update(std::uint64_t total, std::int64_t now_ms) {
    const auto elapsed_ms = static_cast<double>(std::max<std::int64_t>(now_ms - updated_ms_, 0));
    recent_ = recent_ * std::exp2(-elapsed_ms / half_life_ms) + static_cast<double>(total - total_);
    total_ = total;
    updated_ms_ = now_ms;
    return static_cast<std::uint64_t>(std::ceil(recent_));
  }

 private:
  double recent_ = 0;
  std::uint64_t total_ = 0;
  std::int64_t updated_ms_ = 0;
};

// Keeps the `count` items with the largest keys, and of equal ones the first. Their order changes
// only if there are more.
template <class Item, class Key>
void keep_largest(std::vector<Item>& items, std::size_t count, Key key) {
  if (items.size() <= count) return;
  std::stable_sort(items.begin(), items.end(), [&key](const Item& a, const Item& b) {
    return std::invoke(key, a) > std::invoke(key, b);
  });
  items.resize(count);
}

}  // namespace canopy::queue
