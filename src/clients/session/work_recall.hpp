// The step of a daemon's shutdown that lets its clients' workers say how far they have got, so that
// no job is lost or repeated.
#pragma once

#include "clients/session/hub.hpp"

namespace canopy::clients {

// Calls `done`, possibly within this call, when the node may leave the ring.
void recall_work(Hub& hub, Duration departure_time_max, std::function<void()> done);

}  // namespace canopy::clients
