// Whether this process is canopyd, which sets the flag before it opens its gateway. An application
// may end at any time, so other peers prefer a daemon's gateway for their data.
#pragma once

#include <atomic>

namespace canopy::routing {

inline std::atomic<bool> is_daemon_process = false;

}  // namespace canopy::routing
