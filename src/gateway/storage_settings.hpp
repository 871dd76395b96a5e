// The options that choose a gateway's storage.
#pragma once

#include <canopy/gateway.hpp>
#include <canopy/options.hpp>

#include "base/options/option_table.hpp"

namespace canopy::node {

void declare_storage(OptionTable& table, StorageOptions& storage);

// Whether the gateway shares queues with others.
bool is_clustered(const GatewayOptions& options);

// Why the gateway cannot run safely on this node. The result is empty if it can.
std::string problem_with_host(const GatewayOptions& options, const NodeOptions& node);

}  // namespace canopy::node
