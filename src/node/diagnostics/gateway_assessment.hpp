// The part of the assessment that concerns a gateway. No I/O.
#pragma once

#include <vector>

#include <canopy/inspect.hpp>

#include "node/diagnostics/gateway_facts.hpp"

namespace canopy::node {

// Reports only problems.
std::vector<Finding> assess_gateway(const GatewayFacts& gateway);

// The finding for gateways that keep their queues elsewhere. There must be at least one.
Finding assess_places(const StoragePlace& own, const std::vector<StoragePlace>& others);

}  // namespace canopy::node
