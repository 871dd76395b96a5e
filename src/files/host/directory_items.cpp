#include "files/host/directory_items.hpp"

#include <algorithm>

#include <dirent.h>
#include <fcntl.h>
#include <unistd.h>

namespace canopy::files {

std::vector<DirectoryItem> items_in(const OpenFile& directory) {
  alignas(dirent64) thread_local std::array<char, 16384> buffer;
  std::vector<DirectoryItem> items;
  ::lseek(directory.fd(), 0, SEEK_SET);
  for (;;) {
    const ssize_t size = ::getdents64(directory.fd(), buffer.data(), buffer.size());
    if (size < 0 && errno != ENOENT) throw_errno("list", directory.path());
    if (size <= 0) return items;
    for (ssize_t at = 0; at < size;) {
      const auto* entry = reinterpret_cast<const dirent64*>(buffer.data() + at);
      at += entry->d_reclen;
      std::string name = entry->d_name;
      if (name == "." || name == "..") continue;
      if (entry->d_type != DT_UNKNOWN)
        items.push_back({std::move(name), entry->d_type == DT_DIR, entry->d_type == DT_LNK});
      else if (const auto item = find_item(directory, name))
        items.push_back(*item);
    }
  }
}

std::optional<DirectoryItem> find_item(const OpenFile& directory, const std::string& name) {
  const auto status = directory.find(name);
  if (!status) return std::nullopt;
  return DirectoryItem{name, S_ISDIR(status->st_mode), S_ISLNK(status->st_mode)};
}

std::optional<OpenFile> enter_directory(const OpenFile& parent, const std::string& name,
                                        const std::string& path) {
  if (std::cmp_greater(std::ranges::count(path, '/'), walk_depth_max))
    throw FileError("'" + path + "' lies too deep");
  // A program may delete its directory and create it again at any time.
  for (int tries_left = 3;; --tries_left) {
    try {
      return parent.open(name, O_DIRECTORY);
    } catch (const FileError&) {
      const auto item = find_item(parent, name);
      if (!item || !item->is_directory ||
          ::faccessat(parent.fd(), name.c_str(), R_OK, AT_EACCESS) != 0)
        return std::nullopt;
      if (tries_left == 0) throw;
    }
  }
}

}  // namespace canopy::files
