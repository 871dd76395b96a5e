// The last steps of `canopy join`.
#pragma once

#include "canopy/commands/join/join_delivery.hpp"

namespace canopy::tools {

// Ends the subscriptions, so that the library hands back the jobs that are not done. Reports what
// has become of those.
void leave_work(JoinSession& join, JoinDelivery& delivery);
// Writes the rest of the output, commits what the reader takes, and calls leave_work().
void close_join(JoinSession& join, JoinDelivery& delivery);

}  // namespace canopy::tools
