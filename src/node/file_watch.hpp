// Notices when the contents of a few small files change. It polls, so it also follows the symbolic
// links that Kubernetes replaces. It never opens a pipe or a device.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <vector>

namespace canopy::node {

class FileWatch {
 public:
  // Empty paths are left out. Like mark_loaded(), it must precede the reading of the files.
  explicit FileWatch(const std::vector<std::string>& paths);

  void mark_loaded();
  // Returns whether a file was written or replaced since the previous poll.
  bool poll();
  // The files whose content at the last poll differed from what was loaded.
  std::vector<std::string> changed() const;
  bool empty() const noexcept { return files_.empty(); }
  bool has_pipe() const;

 private:
  struct File {
    std::string path;
    std::array<std::int64_t, 4> stamp = {};
    bool is_pipe = false;
    std::size_t hash = 0;  // 0 if it cannot be read
    std::size_t loaded_hash = 0;
  };
  std::vector<File> files_;
};

}  // namespace canopy::node
