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

  // The entry's id must not be in the index yet.
  void insert(Handle handle) {
    ++size_;
    if (3 * size_ > 2 * slots_.size()) grow();
    put({hash_of(IdOf{}(handle)), handle});
  }

  // The id must be present, and its entry must still exist.
  void erase(const Id& id) noexcept {
    std::size_t hole = place_of(id);
    // Later entries move into the hole, unless that would put them before their home slots. A
    // search can therefore stop at the first empty slot.
    for (std::size_t at = wrap(hole + 1); slots_[at].hash != 0; at = wrap(at + 1)) {
      if (wrap(at - home_of(slots_[at].hash)) < wrap(at - hole)) continue;
      slots_[hole] = slots_[at];
      hole = at;
    }
    slots_[hole] = {};
    --size_;
  }

  // These two prepare a find(). Call them in this order, with other work in between.
  void prefetch_slot(const Id& id) const noexcept {
    const std::size_t home = home_of(hash_of(id));
    prefetch_objects(slots_[home].hash, slots_[wrap(home + 2)].hash);
  }
  void prefetch_entry(const Id& id) const noexcept {
    const std::uint64_t hash = hash_of(id);
    for (std::size_t at = home_of(hash); slots_[at].hash != 0; at = wrap(at + 1)) {
      if (slots_[at].hash != hash) continue;
      prefetch_objects(*slots_[at].handle);
      return;
    }
  }

 private:
  struct Slot {
    std::uint64_t hash = 0;  // It is 0 exactly if the slot is empty.
    Handle handle = {};
  };
  static constexpr std::size_t slots_min = 4;

  // The groups of one root share their first bits, so the multiplication mixes the others in
  // (Fibonacci hashing). The lowest bit is set because 0 marks an empty slot.
  static std::uint64_t hash_of(const Id& id) noexcept {
    return id.high64() * 0x9e3779b97f4a7c15 | 1;
  }
  std::size_t home_of(std::uint64_t hash) const noexcept { return hash >> shift_; }
  std::size_t wrap(std::size_t place) const noexcept { return place & (slots_.size() - 1); }

  // Returns the id's slot, or an empty one if the id is absent.
  std::size_t place_of(const Id& id) const noexcept {
    const std::uint64_t hash = hash_of(id);
    std::size_t at = home_of(hash);
    while (slots_[at].hash != 0 && (slots_[at].hash != hash || IdOf{}(slots_[at].handle) != id))
      at = wrap(at + 1);
    return at;
  }
  void grow() {
    const std::vector<Slot> old = std::exchange(slots_, std::vector<Slot>(2 * slots_.size()));
    --shift_;
    for (const Slot& slot : old)
      if (slot.hash != 0) put(slot);
  }
  void put(const Slot& slot) noexcept {
    std::size_t at = home_of(slot.hash);
    while (slots_[at].hash != 0) at = wrap(at + 1);
    slots_[at] = slot;
  }

  // The table uses linear probing. Its size is a power of two, and it is at most two thirds full.
  std::vector<Slot> slots_ = std::vector<Slot>(slots_min);
  std::size_t size_ = 0;
  int shift_ = 64 - std::countr_zero(slots_min);
};

}  // namespace canopy::scribe
