// The Staging on a real file system: fills a StagedTree with blocks, on many threads.
#pragma once

#include "files/host/workspace.hpp"
#include "files/storage.hpp"

namespace canopy::files {

std::shared_ptr<Staging> make_staging(std::shared_ptr<Workspace> workspace, StagingRequest request);

}  // namespace canopy::files
