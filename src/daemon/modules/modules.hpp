// The modules of a daemon that is not built for groups only.
#pragma once

#include "clients/web/web_settings.hpp"
#include "daemon/module.hpp"

namespace canopy::node {

// --gateway: queues, topics, bridges and the storage of durable groups.
std::unique_ptr<Module> make_gateway_module();
// --http: metrics, the HTTP API and the console. The settings must outlive the module.
std::unique_ptr<Module> make_web_module(clients::web::Settings& settings);
// --nats: clients of the NATS protocol, by default with the tokens of --http.
std::unique_ptr<Module> make_nats_module(const clients::web::Settings& web);

}  // namespace canopy::node
