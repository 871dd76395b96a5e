// The last steps of `canopy join`.
#pragma once

#include "canopy/commands/join/join_delivery.hpp"

namespace canopy::tools {

// Hands back the jobs that are not done, and reports those that are lost.
void leave_work(JoinSession& join, JoinDelivery& delivery);
// Writes the rest of the output, calls leave_work(), and commits what the reader takes.
void close_join(JoinSession& join, JoinDelivery& delivery);

}  // namespace canopy::tools
