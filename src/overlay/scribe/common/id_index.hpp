// A hash index over entries that are stored elsewhere and contain their ids. A lookup usually reads
// one cache line of the index, and that line can be prefetched. Not thread-safe.
#pragma once

#include <bit>
#include <cstdint>
#include <utility>
#include <vector>

#include "base/id.hpp"
#include "base/prefetch.hpp"

namespace canopy::scribe {

// `Handle` is an iterator or a pointer, and `IdOf{}(handle)` returns the id of its entry.
template <class Handle, class IdOf>
class IdIndex {
 public:
  // The result is null, or valid until the index changes.
  const Handle* find(const Id& id) const noexcept {
    const Slot& slot = slots_[place_of(id)];
    return slot.hash != 0 ? &slot.handle : nullptr;
  }

  // Its id must be new.
  void insert(Handle handle) {
    if (3 * ++size_ > 2 * slots_.size()) {
      --shift_;
      for (const Slot& slot : std::exchange(slots_, std::vector<Slot>(2 * slots_.size())))
        if (slot.hash != 0) put(slot);
    }
    put({hash_of(IdOf{}(handle)), handle});
  }

  // The id must be present, and its entry must still exist.
  void erase(const Id& id) noexcept {
    std::size_t hole = place_of(id);
    for (std::size_t at = wrap(hole + 1); slots_[at].hash != 0; at = wrap(at + 1)) {
      if (wrap(at - home_of(slots_[at].hash)) < wrap(at - hole)) continue;
      slots_[hole] = slots_[at];
      hole = at;
    }
    slots_[hole] = {};
    --size_;
  }

  // The two steps that prepare a find().
  void prefetch_slot(const Id& id) const noexcept {
    const std::size_t home = home_of(hash_of(id));
    prefetch_objects(slots_[home].hash, slots_[wrap(home + 2)].hash);
  }
  void prefetch_entry(const Id& id) const noexcept {
    const std::uint64_t hash = hash_of(id);
    for (std::size_t at = home_of(hash); slots_[at].hash != 0; at = wrap(at + 1))
      if (slots_[at].hash == hash) return prefetch_objects(*slots_[at].handle);
  }

 private:
  struct Slot {
    std::uint64_t hash = 0;  // 0 if it is empty
    Handle handle = {};
  };
  static constexpr std::size_t slots_min = 4;

  // The groups of one root share their first bits.
  static std::uint64_t hash_of(const Id& id) noexcept {
    return id.high64() * 0x9e3779b97f4a7c15 | 1;
  }
  std::size_t home_of(std::uint64_t hash) const noexcept { return hash >> shift_; }
  std::size_t wrap(std::size_t place) const noexcept { return place & (slots_.size() - 1); }

  // The id's slot, or an empty one.
  std::size_t place_of(const Id& id) const noexcept {
    const std::uint64_t hash = hash_of(id);
    std::size_t at = home_of(hash);
    while (slots_[at].hash != 0 && (slots_[at].hash != hash || IdOf{}(slots_[at].handle) != id))
      at = wrap(at + 1);
    return at;
  }
  void put(const Slot& slot) noexcept {
    std::size_t at = home_of(slot.hash);
    while (slots_[at].hash != 0) at = wrap(at + 1);
    slots_[at] = slot;
  }

  std::vector<Slot> slots_ = std::vector<Slot>(slots_min);  // with linear probing
  std::size_t size_ = 0;
  int shift_ = 64 - std::countr_zero(slots_min);
};

}  // namespace canopy::scribe
