// A map by id that iterates in id order, which keeps simulations reproducible, and finds an entry
// in constant time. A small one has no index. References stay valid until their entry is erased.
// Not thread-safe.
#pragma once

#include <cstddef>
#include <map>
#include <memory>
#include <utility>

#include <boost/unordered/unordered_flat_map.hpp>

#include "base/assert.hpp"
#include "base/id.hpp"
#include "overlay/scribe/common/id_index.hpp"

namespace canopy::scribe {

// Unlike std::equal_to, it is inlined, so the cache misses of consecutive lookups overlap.
struct SameId {
  [[gnu::always_inline]] bool operator()(const Id& a, const Id& b) const noexcept { return a == b; }
};

// Use this only if the order of iteration does not matter. Insertions invalidate references.
template <class T>
using IdHashMap = boost::unordered_flat_map<Id, T, std::hash<Id>, SameId>;

template <class T>
class IdMap {
 public:
  using iterator = typename std::map<Id, T>::iterator;
  using const_iterator = typename std::map<Id, T>::const_iterator;

  bool empty() const noexcept { return entries_.empty(); }
  std::size_t size() const noexcept { return entries_.size(); }
  iterator begin() noexcept { return entries_.begin(); }
  iterator end() noexcept { return entries_.end(); }
  const_iterator begin() const noexcept { return entries_.begin(); }
  const_iterator end() const noexcept { return entries_.end(); }
  const_iterator lower_bound(const Id& id) const { return entries_.lower_bound(id); }

  iterator find(const Id& id) {
    if (!index_) return entries_.find(id);
    const iterator* found = index_->find(id);
    return found ? *found : entries_.end();
  }
  const_iterator find(const Id& id) const {
    if (!index_) return entries_.find(id);
    const iterator* found = index_->find(id);
    return found ? const_iterator(*found) : entries_.end();
  }
  // IdIndex describes these two.
  void prefetch_slot(const Id& id) const noexcept {
    if (index_) index_->prefetch_slot(id);
  }
  void prefetch_entry(const Id& id) const noexcept {
    if (index_) index_->prefetch_entry(id);
  }
  bool contains(const Id& id) const { return find(id) != end(); }
  T& at(const Id& id) {
    const auto found = find(id);
    CANOPY_ASSERT(found != end());
    return found->second;
  }
  T& operator[](const Id& id) { return try_emplace(id).first->second; }

  template <class... Arguments>
  std::pair<iterator, bool> try_emplace(const Id& id, Arguments&&... arguments) {
    if (const auto found = find(id); found != end()) return {found, false};
    const auto added = entries_.try_emplace(id, std::forward<Arguments>(arguments)...);
    if (index_) {
      index_->insert(added.first);
    } else if (size() >= indexed_from) {
      index_ = std::make_unique<Index>();
      for (auto entry = begin(); entry != end(); ++entry) index_->insert(entry);
    }
    return added;
  }

  iterator erase(iterator entry) {
    if (size() == 1) index_.reset();
    if (index_) index_->erase(entry->first);
    return entries_.erase(entry);
  }
  std::size_t erase(const Id& id) {
    const auto found = find(id);
    if (found == end()) return 0;
    erase(found);
    return 1;
  }
  void clear() noexcept {
    index_.reset();
    entries_.clear();
  }

 private:
  struct KeyOf {
    const Id& operator()(iterator entry) const noexcept { return entry->first; }
  };
  using Index = IdIndex<iterator, KeyOf>;
  static constexpr std::size_t indexed_from = 32;

  std::map<Id, T> entries_;
  std::unique_ptr<Index> index_;  // Once created, it stays until the map is empty.
};

}  // namespace canopy::scribe
