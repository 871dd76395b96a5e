// The checks of --check-config that need the file system or the network interfaces.
#pragma once

#include <string>

#include "daemon/module.hpp"

namespace canopy::node {

// Returns the reason why a start with these settings would fail, or an empty string. Changes
// nothing on disk. Ports, sockets and directories that are in use pass, so that a new
// configuration can be checked while the daemon runs.
std::string find_start_problem(const DaemonSettings& settings, const Modules& modules);

}  // namespace canopy::node
