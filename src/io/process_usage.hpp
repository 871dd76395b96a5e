// What this process uses. Thread-safe.
#pragma once

#include <cstdint>

namespace canopy::node {

// A value is 0 if the system does not tell it.
struct ProcessUsage {
  std::uint64_t cpu_ms = 0;
  std::uint64_t memory_bytes = 0;  // resident
  std::uint64_t open_files = 0;
};

ProcessUsage process_usage();

}  // namespace canopy::node
