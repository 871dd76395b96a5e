// Chooses a bounded sample from a set that may change, so that successive samples cover all of it.
#pragma once

#include <map>
#include <utility>
#include <vector>

#include "base/id.hpp"

namespace canopy::node {

template <class Item>
class Turns {
 public:
  explicit Turns(std::size_t size) : size_(size) {}

  // Call for each item of the set, with an id that is unique and stable. Urgent items skip the
  // queue, but take at most half of the sample.
  void offer(const Id& id, const Item& item, bool is_urgent) {
    ++offered_;
    if (is_urgent && urgent_.size() < size_ / 2) return urgent_.push_back(item);
    const Place place{id <= last_, id};
    if (next_.size() == size_ && place > next_.rbegin()->first) return;
    next_.emplace(place, item);
    if (next_.size() > size_) next_.erase(std::prev(next_.end()));
  }

  std::vector<Item> take() {
    std::vector<Item> sample = std::exchange(urgent_, {});
    for (auto& [place, item] : std::exchange(next_, {})) {
      if (sample.size() == size_) break;
      sample.push_back(std::move(item));
      last_ = place.second;
    }
    postponed_ = std::exchange(offered_, 0) - sample.size();
    return sample;
  }

  // How many items the last sample left out.
  std::size_t postponed() const noexcept { return postponed_; }

 private:
  using Place = std::pair<bool, Id>;  // the ids after `last_` come first

  const std::size_t size_;
  std::vector<Item> urgent_;
  std::map<Place, Item> next_;
  Id last_ = {};
  std::size_t offered_ = 0;
  std::size_t postponed_ = 0;
};

}  // namespace canopy::node
