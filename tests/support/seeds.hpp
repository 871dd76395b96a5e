// The number of seeds for a test with random histories: CANOPY_TEST_SEEDS if it is set, the test's
// own number in a full run, and otherwise a tenth of that number, but at least 20.
#pragma once

#include <algorithm>
#include <cstdint>
#include <cstdlib>

#include "support/full_run.hpp"

namespace canopy {

inline std::uint64_t seeds_or(std::uint64_t usual) {
  const char* wanted = std::getenv("CANOPY_TEST_SEEDS");
  if (wanted != nullptr) return std::strtoull(wanted, nullptr, 10);
  return full_run() ? usual : std::max<std::uint64_t>(usual / 10, 20);
}

}  // namespace canopy
