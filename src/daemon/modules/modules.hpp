// The modules of a daemon that is not built for groups only.
#pragma once

#include "daemon/module.hpp"

namespace canopy::node {

// --gateway: queues, topics, bridges and the storage of durable groups.
std::unique_ptr<Module> make_gateway_module();
// --http: metrics, the HTTP API and the console.
std::unique_ptr<Module> make_web_module();

}  // namespace canopy::node
