// Things that fall due, by key: one deadline each, earliest first, ties in key
// order. Takes no memory before the first one: a node has many such sets, most
// of which stay empty. Not thread-safe.
#pragma once

#include <cstddef>
#include <map>
#include <memory>
#include <set>
#include <utility>
#include <vector>

#include "base/time.hpp"
#include "overlay/scribe/common/chores.hpp"

namespace canopy::scribe {

template <class Key>
class DeadlineSet {
 public:
  // Sets or moves the key's deadline.
  void schedule(const Key& key, MonoTime deadline) {
    if (!entries_) entries_ = std::make_unique<Entries>();
    const auto [entry, added] = entries_->deadlines.try_emplace(key, deadline);
    auto& order = entries_->order;
    if (added) {
      order.emplace_hint(order.end(), deadline, key);
    } else if (entry->second != deadline) {
      auto node = order.extract({entry->second, key});
      entry->second = deadline;
      node.value().first = deadline;
      order.insert(order.end(), std::move(node));
    }
  }

  void cancel(const Key& key) {
    if (!entries_) return;
    const auto entry = entries_->deadlines.find(key);
    if (entry == entries_->deadlines.end()) return;
    entries_->order.erase({entry->second, key});
    entries_->deadlines.erase(entry);
  }

  std::size_t size() const noexcept { return entries_ ? entries_->deadlines.size() : 0; }
  bool contains(const Key& key) const { return entries_ && entries_->deadlines.contains(key); }

  // The key's; never if it has none.
  MonoTime deadline_of(const Key& key) const {
    if (!entries_) return never;
    const auto entry = entries_->deadlines.find(key);
    return entry == entries_->deadlines.end() ? never : entry->second;
  }

  MonoTime next() const { return size() == 0 ? never : entries_->order.begin()->first; }

  // Takes out what is due now. The rest of a large number stays due for the next tick.
  std::vector<Key> take_due(MonoTime now, std::size_t count_max = slice_items_max) {
    std::vector<Key> due;
    while (due.size() < count_max && size() > 0 && next() <= now) {
      const auto first = entries_->order.begin();
      due.push_back(first->second);
      entries_->deadlines.erase(first->second);
      entries_->order.erase(first);
    }
    return due;
  }

 private:
  struct Entries {
    std::map<Key, MonoTime> deadlines;
    std::set<std::pair<MonoTime, Key>> order;
  };
  std::unique_ptr<Entries> entries_;
};

}  // namespace canopy::scribe
