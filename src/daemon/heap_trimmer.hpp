// Returns free heap memory to the system. Otherwise each of the allocator's arenas would keep the
// most memory that it has ever needed. One thread.
#pragma once

#include <ctime>
#include <utility>

#include <malloc.h>

namespace canopy::node {

class HeapTrimmer {
 public:
  // Call every two seconds. A busy process is trimmed rarely, because it needs the memory again.
  void tick() {
    const std::clock_t used = std::clock();
    const bool is_busy = used - std::exchange(used_at_tick_, used) >= notable_work;
    if (++ticks_ < ticks_max && (is_busy || used - used_at_trim_ < notable_work)) return;
    ::malloc_trim(0);
    ticks_ = 0;
    used_at_trim_ = std::clock();
  }

 private:
  static constexpr std::clock_t notable_work = CLOCKS_PER_SEC / 10;  // processor time
  static constexpr int ticks_max = 10;

  std::clock_t used_at_tick_ = 0;
  std::clock_t used_at_trim_ = 0;
  int ticks_ = 0;  // since the last trim
};

}  // namespace canopy::node
