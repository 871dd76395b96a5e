// What the HTTP listener counts. Used on the listener's thread only.
#pragma once

#include <cstdint>

namespace canopy::web {

struct Traffic {
  // Current values.
  std::uint64_t connections = 0;
  std::uint64_t event_streams = 0;
  std::uint64_t websockets = 0;
  std::uint64_t input_bytes = 0;  // buffered by all connections

  // Totals.
  std::uint64_t connections_refused = 0;
  std::uint64_t stalled = 0;
  std::uint64_t malformed = 0;
  std::uint64_t published = 0;
  std::uint64_t delivered = 0;
};

}  // namespace canopy::web
