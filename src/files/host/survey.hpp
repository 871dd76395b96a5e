// Applies the receiver's rule to one top-level name: only entries that Canopy has put there, and
// that the host has not changed, are replaced or removed. It changes nothing on the disk.
#pragma once

#include "files/host/staged_tree.hpp"

namespace canopy::files {

// Paths start with the top-level name. That of a directory ends with a slash.
struct Survey {
  // The listed entries that are not installed, because the host's own have their places.
  std::vector<std::size_t> overridden;
  std::vector<std::string> discarded;  // own entries that --discard-changes gives up
  // The rest is only for a name that is swapped.
  std::vector<std::string> staying;  // own and excluded entries, or directories with nothing else
  std::vector<std::string> added;    // own entries that are neither listed nor excluded
  std::vector<PathHash> remaining;   // entries of earlier transfers that stay, with all below them
  std::vector<std::size_t> unchanged;  // listed directories that move whole, innermost first
  bool removes = false;
};

// Throws FileError if an entry could not stay, or a list exceeds `entries_max`.
Survey survey_tree(StagedTree& tree, std::size_t top);

// Whether this process may not move the entry, because its directory is sticky.
bool is_held_by_sticky_bit(const OpenFile& parent, const std::string& name);

// Throws FileError if something is mounted on or below one of these top-level entries.
void check_no_mounts(const OpenFile& root, const Names& names);

}  // namespace canopy::files
