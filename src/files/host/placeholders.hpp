// A placeholder occupies the name of an entry that is in another tree, so that no program creates
// a second entry of that name. One atomic exchange then puts the entry in its place.
//
// - A forwarding link leads to the entry. The new tree has one for each directory and link, and an
//   old tree has one for everything that has left it.
// - A blocker stands for a file. It is a directory that is not empty, so reading, writing, deleting
//   and overwriting all fail. Through a link, a program would put its journal into the wrong tree.
// - A link to itself stands for SQLite's "-wal" and "-shm". They must not seem to exist.
#pragma once

#include "files/host/directory_items.hpp"

namespace canopy::files {

// Where a path that starts with its top-level name is, if that entry is called `tree` instead.
std::filesystem::path path_in(const std::string& tree, const std::string& path);
// The target of a link at `path` that leads to the same path in another top-level entry.
std::string forwarding_target(const std::string& tree, const std::string& path);

// Creates the placeholder for `path` of the old tree `tree`. Throws FileError.
void make_placeholder(const OpenFile& parent, const std::string& tree,
                      const std::filesystem::path& path, bool is_file);
// Where the placeholder's entry is. Empty if it is no placeholder.
std::string placeholder_target(const OpenFile& parent, const std::string& name);
inline bool is_placeholder(const OpenFile& parent, const std::string& name) {
  return !placeholder_target(parent, name).empty();
}
// For a place where no program can replace it. Returns false if it is or holds anything else.
bool delete_placeholder(const OpenFile& parent, const std::string& name);
// Adds the paths of all placeholders at or below a path, by their targets.
void find_placeholders(const OpenFile& parent, const std::filesystem::path& path,
                       std::multimap<std::string, std::filesystem::path>& found);

}  // namespace canopy::files
