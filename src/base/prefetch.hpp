// Asks the processor to load memory into its cache ahead of its use. This has no other effect.
//
// A processor drops such requests when too many are pending. Loops over cold objects therefore ask
// for a few in each iteration, and follow a chain of pointers by one step at a time.
#pragma once

#include <bit>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <span>

namespace canopy {

inline void prefetch_bytes(const void* begin, std::size_t size) noexcept {
  constexpr std::size_t cache_line = 64;
  if (size == 0) return;
  const auto* bytes = static_cast<const char*>(begin);
  for (std::size_t at = 0; at < size; at += cache_line) __builtin_prefetch(bytes + at);
  __builtin_prefetch(bytes + size - 1);
  asm volatile("");  // g++ removes calls to a function that only prefetches
}

template <class... Object>
void prefetch_objects(const Object&... object) noexcept {
  (prefetch_bytes(&object, sizeof(Object)), ...);
}

// The target of a type-erased function, whose address is private. Every word of the object is
// treated as an address, which is harmless for those that are none.
template <class Function>
void prefetch_target(const Function& function, std::size_t size = 64) noexcept {
  const auto* bytes = static_cast<const char*>(static_cast<const void*>(&function));
  for (std::size_t at = 0; at + sizeof(void*) <= sizeof(Function); at += sizeof(void*)) {
    const void* word = nullptr;
    std::memcpy(&word, bytes + at, sizeof word);
    // A small number would cost a walk through the page tables.
    if (std::bit_cast<std::uintptr_t>(word) > UINT16_MAX) prefetch_bytes(word, size);
  }
}

// The elements of vectors or spans.
template <class... Range>
void prefetch_elements(const Range&... range) noexcept {
  (prefetch_bytes(range.data(), std::span(range).size_bytes()), ...);
}

}  // namespace canopy
