// Tells whether the host has changed a file of the installed version.
#pragma once

#include "files/host/workspace.hpp"
#include "files/manifest.hpp"
#include "files/path_set.hpp"

namespace canopy::files {

class SentFiles {
 public:
  // The manifest must outlive this object.
  SentFiles(const Workspace& workspace, const Manifest& installed);

  // Null if the version lacks this path, or a later send has excluded it.
  const Entry* find(PathHash path) const;
  // Compares only the contents of files. A file that cannot be read counts as changed.
  bool is_changed(const OpenFile& directory, const std::string& name, PathHash path) const;

 private:
  const Manifest* manifest_;
  std::vector<std::pair<PathHash, std::size_t>> entries_;  // sorted
  std::timespec installed_at_ = {};
};

}  // namespace canopy::files
