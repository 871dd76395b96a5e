// Checks that a gateway serves the durable groups whose definitions this peer keeps. Runs on the
// overlay's thread.
#pragma once

#include <functional>
#include <vector>

#include "overlay/node/diagnostics/assessment.hpp"

namespace canopy::durable {
class Client;
}

namespace canopy::node {

// Reports only problems, within a few seconds. It samples at most 64 groups, and 16 of each store.
void check_logs(durable::Client& client, const std::function<void(std::vector<LogFacts>)>& done);

}  // namespace canopy::node
