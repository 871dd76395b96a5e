// Checks that a gateway serves the durable groups whose definitions this peer keeps. Runs on the
// overlay's thread.
#pragma once

#include <functional>
#include <vector>

#include "node/diagnostics/assessment.hpp"
#include "node/diagnostics/turns.hpp"
#include "overlay/wire/message.hpp"

namespace canopy::durable {
class Client;
}

namespace canopy::node {

inline constexpr std::size_t checked_logs_max = 64;  // in one turn

// Reports only problems, within a few seconds. The groups take turns, but one group of each store
// and those with `earlier` problems come first.
void check_logs(durable::Client& client, Turns<wire::GroupState>& turns,
                const std::vector<LogFacts>& earlier,
                const std::function<void(std::vector<LogFacts>)>& done);

}  // namespace canopy::node
