// Binary search without branches on the data, for short arrays that are searched with every
// message. There, std::partition_point spends most of its time on mispredicted branches.
#pragma once

#include <cstddef>

namespace canopy {

// The number of leading items for which `before` holds. It must hold for no later one.
template <class Items, class Predicate>
std::size_t partition_index(const Items& items, Predicate before) noexcept {
  if (items.empty()) return 0;
  std::size_t first = 0;
  for (std::size_t count = items.size(); count > 1; count -= count / 2)
    first += count / 2 * static_cast<std::size_t>(before(items[first + count / 2]));
  return first + static_cast<std::size_t>(before(items[first]));
}

}  // namespace canopy
