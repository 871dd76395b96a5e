// Checks at compile time that enumerators keep their released values.
#pragma once

namespace canopy {

template <class... Enum>
constexpr bool numbered_from(int first, Enum... values) {
  return ((static_cast<int>(values) == first++) && ...);
}

}  // namespace canopy
