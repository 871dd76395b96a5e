// The number of seeds for a test with random histories: CANOPY_TEST_SEEDS if it is set, the test's
// own number in a full run, and otherwise a tenth of that number, but at least 20.
#pragma once

#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <numeric>
#include <vector>

#include "support/full_run.hpp"

namespace canopy {

inline std::uint64_t seeds_or(std::uint64_t usual) {
  const char* wanted = std::getenv("CANOPY_TEST_SEEDS");
  if (wanted != nullptr) return std::strtoull(wanted, nullptr, 10);
  return full_run() ? usual : std::max<std::uint64_t>(usual / 10, 20);
}

// The parameters of a suite that repeats its cases: the seeds 1 to `last`, or 1 and 2 in a quick
// run.
template <class Seed = std::uint64_t>
std::vector<Seed> seeds_up_to(std::size_t last) {
  std::vector<Seed> seeds(full_run() ? last : 2);
  std::iota(seeds.begin(), seeds.end(), 1);
  return seeds;
}

}  // namespace canopy
