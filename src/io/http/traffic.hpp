// What a listener and its connections count. Thread-safe.
#pragma once

#include <atomic>
#include <cstdint>

namespace canopy::net {

struct Traffic {
  using Count = std::atomic<std::uint64_t>;

  // Current values.
  Count connections = 0;
  Count input_bytes = 0;  // buffered by all connections

  // Totals.
  Count accepted = 0;
  Count refused = 0;  // at a limit on connections
  Count stalled = 0;  // clients that did not read in time
  Count timed_out = 0;
  Count requests = 0;
  Count malformed = 0;
  Count shed = 0;  // requests refused because too much was arriving at once
};

}  // namespace canopy::net
