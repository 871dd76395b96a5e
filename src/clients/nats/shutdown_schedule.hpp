// When a stopping daemon sends its NATS clients away, so that they do not all reconnect at once.
#pragma once

#include <cstddef>

#include "base/time.hpp"

namespace canopy::clients::nats {

// How many clients have had their turn. The first has it at once, and the others follow evenly.
inline std::size_t clients_due(std::size_t clients, Duration spread, Duration elapsed) noexcept {
  if (elapsed < Duration() || clients == 0) return 0;
  if (elapsed >= spread) return clients;
  return static_cast<std::size_t>(elapsed * static_cast<Duration::rep>(clients) / spread) + 1;
}

}  // namespace canopy::clients::nats
