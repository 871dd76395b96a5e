// How many files, sockets among them, this process may have open.
#pragma once

#include <cstddef>

namespace canopy::node {

// As many as the system allows without privileges; warns where these are too
// few for a daemon with many peers and clients.
void raise_file_limit();

// The links to other peers that may be open: 512, or up to 8,192 if the limit on files is ample. A
// request to all, or a queue group with a member on every peer, takes one for each peer.
std::size_t peer_links_max();
// The descriptors that clients must leave for the store, peers and the control socket.
std::size_t reserved_files();
// How many files may be open before a listener refuses clients. The rest is kept for the store, the
// peers and the control socket.
std::size_t client_descriptors_max();

// Returns how many of the wanted gateway connections can be open while the store, peers and the
// control socket still get their descriptors. Logs a warning if that is fewer than wanted.
std::size_t fit_connection_limit(std::size_t wanted, unsigned gateway_threads);

}  // namespace canopy::node
