// Lists a directory with the kinds of its entries, without a system call for each entry.
#pragma once

#include "files/host/posix_file.hpp"

namespace canopy::files {

struct DirectoryItem {
  std::string name;
  bool is_directory = false;
  bool is_link = false;
};

// In no particular order. Throws FileError.
std::vector<DirectoryItem> items_in(const OpenFile& directory);
std::optional<DirectoryItem> find_item(const OpenFile& directory, const std::string& name);
// For a walk. Nothing if the directory has gone or this process may not read it. Throws FileError
// for other errors, and if `path` has more than `walk_depth_max` levels.
std::optional<OpenFile> enter_directory(const OpenFile& parent, const std::string& name,
                                        const std::string& path);

}  // namespace canopy::files
