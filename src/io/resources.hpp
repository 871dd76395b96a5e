// The cores and the memory that this process may use, as they were at the first call. The limits of
// its control groups count, whether a container or a service manager has set them. Thread-safe.
#pragma once

#include <cstddef>

namespace canopy::net {

// At least 1.
std::size_t usable_cores();
// In bytes.
std::size_t usable_memory();

}  // namespace canopy::net
