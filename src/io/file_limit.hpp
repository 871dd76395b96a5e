// How many files, sockets among them, this process may have open.
#pragma once

#include <cstddef>

namespace canopy::node {

// As many as the system allows without privileges; warns where these are too
// few for a daemon with many peers and clients.
void raise_file_limit();

// Returns how many of the wanted gateway connections can be open while the store, peers and the
// control socket still get their descriptors. Logs a warning if that is fewer than wanted.
std::size_t fit_connection_limit(std::size_t wanted, unsigned gateway_threads);

}  // namespace canopy::node
