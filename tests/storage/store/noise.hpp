// Values that take their full size on disk, because they do not compress.
#pragma once

#include <string>

#include "base/random.hpp"

namespace canopy::store {

inline std::string noise(std::size_t size, std::uint64_t seed) {
  Random random(seed);
  std::string bytes(size, ' ');
  for (char& byte : bytes) byte = static_cast<char>(random.next());
  return bytes;
}

}  // namespace canopy::store
