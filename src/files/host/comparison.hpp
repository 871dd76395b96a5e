// Compares the installed entries with a transfer's trees. Thread-safe.
#pragma once

#include "files/host/workspace.hpp"
#include "files/storage.hpp"

namespace canopy::files {

// As Destination::compare(). It notes in the workspace which paths differ.
Differences compare_tree(Workspace& workspace, const Manifest& manifest, const Names& skipped,
                         bool is_thorough);

}  // namespace canopy::files
