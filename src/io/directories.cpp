#include "io/directories.hpp"

#include <cerrno>
#include <filesystem>
#include <sys/stat.h>

#include <fcntl.h>
#include <unistd.h>

namespace canopy::files {

using boost::system::error_code;
using boost::system::system_category;

error_code sync_directory(const std::string& path) {
  const int directory = ::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (directory < 0) return {errno, system_category()};
  const int error = ::fsync(directory) == 0 ? 0 : errno;
  ::close(directory);
  return {error, system_category()};
}

error_code make_private_directory(const std::string& path) {
  std::filesystem::path whole(path);
  if (!whole.has_filename()) whole = whole.parent_path();  // it has a trailing slash
  std::filesystem::path prefix;
  for (const std::filesystem::path& part : whole) {
    prefix /= part;
    std::error_code ignored;
    if (std::filesystem::is_directory(prefix, ignored)) continue;
    if (::mkdir(prefix.c_str(), prefix == whole ? S_IRWXU : ACCESSPERMS) != 0 && errno != EEXIST)
      return {errno, system_category()};
    // A parent that is writable but not readable cannot be opened for a sync.
    const error_code error = sync_directory((prefix / "..").string());
    if (error && error.value() != EACCES) return error;
  }
  return {};
}

error_code restrict_to_owner(const std::string& path) {
  constexpr mode_t group_and_others = S_IRWXG | S_IRWXO;
  struct stat status {};
  if (::stat(path.c_str(), &status) != 0) return {errno, system_category()};
  if ((status.st_mode & group_and_others) == 0) return {};
  if ((status.st_mode & S_ISVTX) != 0) return {EPERM, system_category()};
  if (::chmod(path.c_str(), status.st_mode & ALLPERMS & ~group_and_others) != 0)
    return {errno, system_category()};
  return {};
}

void make_absolute(std::string& path) {
  if (path.empty() || path.starts_with('/')) return;
  std::error_code error;
  const std::filesystem::path whole = std::filesystem::absolute(path, error);
  if (!error) path = whole.string();
}

}  // namespace canopy::files
