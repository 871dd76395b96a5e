// Checks the NodeOptions of a client.
#pragma once

#include <vector>

#include <canopy/options.hpp>

#include "node/client/connection/connection.hpp"

namespace canopy::client {

// The daemons that the options name, with their token. Empty for a peer. Throws StartError, also
// for an option that only a peer has.
std::vector<DaemonAddress> daemons_of(const NodeOptions& options);

// The name of a client that was given none.
std::string default_name(const NodeOptions& options);

}  // namespace canopy::client
