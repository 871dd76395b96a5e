// Things that fall due, by key: one deadline each, earliest first, ties in key
// order. Takes no memory while it is empty: a node has many such sets, most
// of which stay empty. Not thread-safe.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include <boost/unordered/unordered_flat_map.hpp>

#include "base/id.hpp"
#include "base/time.hpp"
#include "overlay/scribe/common/chores.hpp"
#include "overlay/wire/group_types.hpp"

namespace canopy::scribe {

struct TimerKeyHash {
  std::size_t operator()(std::uint64_t number) const noexcept { return number; }
  std::size_t operator()(const Id& id) const noexcept { return std::hash<Id>{}(id); }
  std::size_t operator()(const std::pair<Id, bool>& key) const noexcept {
    return (*this)(key.first);
  }
  std::size_t operator()(const wire::MessageId& id) const noexcept {
    return (*this)(id.publisher) + id.sequence;
  }
};

template <class Key>
class DeadlineSet {
 public:
  // Sets or moves the key's deadline.
  void schedule(const Key& key, MonoTime deadline) {
    if (!entries_) entries_ = std::make_unique<Entries>();
    const auto [entry, added] = entries_->deadlines.try_emplace(key, deadline);
    if (!added && entry->second == deadline) return;
    entry->second = deadline;
    entries_->heap.emplace_back(deadline, key);
    std::ranges::push_heap(entries_->heap, std::greater{});
    if (!added) drop_outdated();
  }

  void cancel(const Key& key) {
    if (entries_ && entries_->deadlines.erase(key) != 0) drop_outdated();
  }

  std::size_t size() const noexcept { return entries_ ? entries_->deadlines.size() : 0; }
  bool contains(const Key& key) const { return entries_ && entries_->deadlines.contains(key); }

  // The key's; never if it has none.
  MonoTime deadline_of(const Key& key) const {
    if (!entries_) return never;
    const auto entry = entries_->deadlines.find(key);
    return entry == entries_->deadlines.end() ? never : entry->second;
  }

  MonoTime next() const { return entries_ ? entries_->heap.front().first : never; }

  // Takes out what is due now. The rest of a large number stays due for the next tick.
  std::vector<Key> take_due(MonoTime now, std::size_t count_max = slice_items_max) {
    std::vector<Key> due;
    while (due.size() < count_max && entries_ && next() <= now) {
      due.push_back(entries_->heap.front().second);
      cancel(due.back());
    }
    return due;
  }

 private:
  using Timer = std::pair<MonoTime, Key>;
  // Never empty. The heap also has timers that were moved or cancelled, but not at its front, and
  // these are at most half of it.
  struct Entries {
    boost::unordered_flat_map<Key, MonoTime, TimerKeyHash> deadlines;
    std::vector<Timer> heap;
  };

  bool is_current(const Timer& timer) const {
    const auto entry = entries_->deadlines.find(timer.second);
    return entry != entries_->deadlines.end() && entry->second == timer.first;
  }

  void drop_outdated() {
    if (size() == 0) {
      entries_.reset();
      return;
    }
    std::vector<Timer>& heap = entries_->heap;
    if (heap.size() > 2 * size()) {
      heap.clear();
      for (const auto& [key, deadline] : entries_->deadlines) heap.emplace_back(deadline, key);
      std::ranges::make_heap(heap, std::greater{});
    }
    while (!is_current(heap.front())) {
      std::ranges::pop_heap(heap, std::greater{});
      heap.pop_back();
    }
  }

  std::unique_ptr<Entries> entries_;
};

}  // namespace canopy::scribe
