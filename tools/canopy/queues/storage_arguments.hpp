// The command lines of `canopy storage`.
#pragma once

#include "canopy/queues/queue_arguments.hpp"

namespace canopy::tools {

// Parsing fills `action`, which must outlive the command line.
void declare_storage_commands(cli::Command storage, StorageAction& action);

}  // namespace canopy::tools
