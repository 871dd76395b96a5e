// Chooses the point of the history to which `activate` goes back. No I/O.
#pragma once

#include "files/commands/tree_query.hpp"

namespace canopy::files {

struct Rollback {
  Offer version;            // the newest of those that come back
  std::uint64_t order = 0;  // for Offer::back_to
  TreeQuery::Orders trees;
};

// `versions` are all of the catalog's, and `wanted` is ActivateFilesOptions::version. Throws
// FileError.
Rollback choose_rollback(const std::vector<Offer>& versions, const std::string& wanted);

}  // namespace canopy::files
