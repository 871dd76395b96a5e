// Tells tests whether to run their long variants, as `scripts/test --full` requests.
#pragma once

#include <cstdlib>
#include <string_view>

namespace canopy {

inline bool full_run() {
  const char* value = std::getenv("CANOPY_TEST_FULL");
  return value != nullptr && std::string_view(value) == "1";
}

}  // namespace canopy
