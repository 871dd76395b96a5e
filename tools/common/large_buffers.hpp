// Tunes the allocator for a program that streams large messages.
#pragma once

#include <malloc.h>

namespace canopy::tools {

// By default, glibc returns the memory of a freed message to the kernel at once, and the next
// message pays a page fault for every 4 KiB. This lets a process keep up to 8 MiB instead.
inline void reuse_large_buffers() noexcept {
  ::mallopt(M_MMAP_THRESHOLD, 2 << 20);
  ::mallopt(M_TRIM_THRESHOLD, 8 << 20);
}

}  // namespace canopy::tools
