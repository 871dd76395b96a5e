// Finds the subscriptions of one partition that cannot deliver, for the daemon's diagnosis.
#pragma once

#include <memory>
#include <string_view>

#include "storage/topic/delivery/registry.hpp"
#include "storage/topic/handlers/exchange.hpp"

namespace canopy::topic {

inline constexpr std::string_view delivery_check_action = "CheckDeliveries";

// Responds with {"Subscriptions": [TEXT], "DeadLetterQueues": [TEXT]}, which hold up to 16 problems
// each. It asks up to 256 queues whether they admit their topics; "Complete" is false if there are
// more. Only the operator may call it.
void check_deliveries(const Registry& registry, const std::shared_ptr<Exchange>& exchange);

}  // namespace canopy::topic
