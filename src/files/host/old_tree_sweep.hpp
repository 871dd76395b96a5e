// Decides how long old trees stay (docs/reference/files.md). Problems become warnings of
// the workspace. For the thread of Env::offload.
#pragma once

#include "files/host/workspace.hpp"

namespace canopy::files {

// Finishes the swaps that were interrupted, and takes over the old trees of earlier versions.
void recover_old_trees(Workspace& workspace);

// Removes what no kept version needs. Unless `at_once`, each name's latest old tree stays for a
// minute, so that its readers can finish. `gone` is as in SweepRequest.
void sweep_old_trees(Workspace& workspace, bool at_once, const Names& gone = {});

}  // namespace canopy::files
