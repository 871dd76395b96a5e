// Asks the processor to load memory into its cache ahead of its use. This has no other effect.
#pragma once

#include <cstddef>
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

// The elements of vectors or spans.
template <class... Range>
void prefetch_elements(const Range&... range) noexcept {
  (prefetch_bytes(range.data(), std::span(range).size_bytes()), ...);
}

}  // namespace canopy
