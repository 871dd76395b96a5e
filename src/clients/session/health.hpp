// The daemon's assessment, as its clients get it.
#pragma once

#include <boost/json/object.hpp>

#include "clients/session/hub.hpp"
#include "node/health_queries.hpp"

namespace canopy::clients {

// The counters of the control socket, --http and --nats.
std::vector<Counter> listener_counters(const Hub& hub);

// Adds what the hub knows to the facts of the node and its gateway.
void assess(const Hub& hub, node::Effort effort, detail::Completion<node::Health> done,
            bool needs_seed_majority = false);

// {"ready": BOOLEAN, "findings": [...]}, with the worst findings first.
boost::json::object describe_health(const node::Assessment& assessment, bool problems_only);

}  // namespace canopy::clients
