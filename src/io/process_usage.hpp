// What this process uses. Thread-safe.
#pragma once

#include <cstdint>

#include "base/time.hpp"

namespace canopy::node {

// A value is 0 if the system does not tell it.
struct ProcessUsage {
  std::uint64_t cpu_ms = 0;
  std::uint64_t memory_bytes = 0;  // resident
  std::uint64_t open_files = 0;
};

ProcessUsage process_usage();

// When the calling thread started, on the clock of mono_now() and rounded down to a kernel tick.
// It is the clock's zero if the system does not tell it.
MonoTime thread_start_time();

}  // namespace canopy::node
