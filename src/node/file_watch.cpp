#include "node/file_watch.hpp"

#include <algorithm>
#include <stdexcept>
#include <sys/stat.h>

#include "base/user_file.hpp"

namespace canopy::node {
namespace {

std::size_t content_hash(const std::string& path) {
  constexpr std::size_t watched_bytes_max = std::size_t{16} << 20;
  try {
    return std::hash<std::string>()(read_file(path, watched_bytes_max));
  } catch (const std::runtime_error&) {
    return 0;  // the reload reports the cause
  }
}

}  // namespace

FileWatch::FileWatch(const std::vector<std::string>& paths) {
  for (const std::string& path : paths)
    if (!path.empty()) files_.push_back({path});
  mark_loaded();
}

void FileWatch::mark_loaded() {
  poll();
  for (File& file : files_) file.loaded_hash = file.hash;
}

bool FileWatch::poll() {
  bool written = false;
  for (File& file : files_) {
    struct stat status = {};
    if (::stat(file.path.c_str(), &status) == 0) file.is_pipe = !S_ISREG(status.st_mode);
    const decltype(file.stamp) stamp{static_cast<std::int64_t>(status.st_ino), status.st_size,
                                     status.st_ctim.tv_sec, status.st_ctim.tv_nsec};
    if (file.is_pipe || (stamp == file.stamp && file.hash != 0)) continue;
    written |= stamp != file.stamp;
    file.stamp = stamp;
    file.hash = content_hash(file.path);
  }
  return written;
}

std::vector<std::string> FileWatch::changed() const {
  std::vector<std::string> paths;
  for (const File& file : files_)
    if (file.hash != file.loaded_hash) paths.push_back(file.path);
  return paths;
}

bool FileWatch::has_pipe() const { return std::ranges::any_of(files_, &File::is_pipe); }

}  // namespace canopy::node
