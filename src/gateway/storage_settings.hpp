// The options that choose a gateway's storage.
#pragma once

#include <canopy/gateway.hpp>

#include "base/options/option_table.hpp"

namespace canopy::node {

void declare_storage(OptionTable& table, StorageOptions& storage);

// Empty if there is no file. Throws StartError.
std::string read_gateway_secret(const StorageOptions& storage);

// Whether the gateway shares queues with others. Warns if it was asked to but cannot.
bool is_clustered(const GatewayOptions& options);

}  // namespace canopy::node
