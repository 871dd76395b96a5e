// The daemon: a Node, its control socket, signals and log.
#pragma once

#include "daemon/config_watch.hpp"
#include "daemon/module.hpp"

namespace canopy::node {

// The exit status after the host's address has changed. Other peers know a peer by a descriptor
// that never changes, so the service manager must start the daemon again. It is EX_TEMPFAIL.
inline constexpr int address_changed = 75;

// Runs until SIGTERM, SIGINT or a Shutdown over the control socket: departs
// cleanly then, and at once upon a second signal. Prints the daemon's addresses
// to standard output as soon as it listens, problems that end it in one line to
// standard error, and the log there as well, by a thread of its own so that
// nobody waits for it. The exit status: 0, or 1 for failure; or address_changed.
// If nobody reads the log for 3 s at the end, it exits the process with that status.
// Takes over signals, standard output and spdlog's default logger.
int run_daemon(const DaemonSettings& settings, const Modules& modules, ConfigWatch& config);

}  // namespace canopy::node
