#include "overlay/files/host/posix_file.hpp"

#include <cerrno>
#include <system_error>

#include <dirent.h>
#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include "base/mix.hpp"

namespace canopy::files {

void throw_errno(std::string_view action, std::string_view path) {
  const std::string reason = std::generic_category().message(errno);
  throw FileError(fmt::format("cannot {} '{}': {}", action, path, reason));
}

// With O_NONBLOCK, a FIFO in a file's place cannot block the process.
OpenFile::OpenFile(int directory, const std::string& name, int flags, std::string path)
    : fd_(::openat(directory, name.c_str(), flags | O_NOFOLLOW | O_CLOEXEC | O_NONBLOCK, 0600)),
      path_(std::move(path)) {
  if (fd_ < 0) throw_errno((flags & O_CREAT) != 0 ? "create" : "open", path_);
}

OpenFile& OpenFile::operator=(OpenFile&& other) noexcept {
  std::swap(fd_, other.fd_);
  path_.swap(other.path_);
  return *this;
}

OpenFile::~OpenFile() {
  if (fd_ >= 0) ::close(fd_);
}

struct stat OpenFile::status() const {
  struct stat result {};
  if (::fstat(fd_, &result) != 0) throw_errno("examine", path_);
  return result;
}

std::string OpenFile::read(std::uint64_t offset, std::size_t size) const {
  std::string data(size, '\0');
  std::size_t done = 0;
  while (done < size) {
    const ssize_t count = ::pread(fd_, &data[done], size - done, static_cast<off_t>(offset + done));
    if (count == 0) break;
    if (count < 0 && errno != EINTR) throw_errno("read", path_);
    if (count > 0) done += static_cast<std::size_t>(count);
  }
  data.resize(done);
  return data;
}

void OpenFile::write(std::uint64_t offset, std::string_view data) const {
  for (std::size_t done = 0; done < data.size();) {
    const ssize_t count =
        ::pwrite(fd_, &data[done], data.size() - done, static_cast<off_t>(offset + done));
    if (count < 0 && errno != EINTR) throw_errno("write", path_);
    if (count > 0) done += static_cast<std::size_t>(count);
  }
}

void OpenFile::set_mode(mode_t mode) const {
  if (::fchmod(fd_, mode) != 0) throw_errno("set the mode of", path_);
}

void OpenFile::sync() const {
  if (::fsync(fd_) != 0) throw_errno("sync", path_);
}

Names OpenFile::list() const {
  OpenFile own(fd_, ".", O_DIRECTORY, path_);
  const std::unique_ptr<DIR, int (*)(DIR*)> stream(::fdopendir(own.fd_), ::closedir);
  if (!stream) throw_errno("list", path_);
  own.fd_ = -1;
  Names names;
  for (errno = 0; const dirent* entry = ::readdir(stream.get()); errno = 0)
    names.emplace(entry->d_name);
  if (errno != 0) throw_errno("list", path_);
  names.erase(".");
  names.erase("..");
  return names;
}

std::optional<struct stat> OpenFile::find(const std::string& name) const {
  struct stat result {};
  if (::fstatat(fd_, name.c_str(), &result, AT_SYMLINK_NOFOLLOW) == 0) return result;
  if (errno != ENOENT) throw_errno("examine", path_ + '/' + name);
  return std::nullopt;
}

OpenFile OpenFile::ensure_directory(const std::string& name) const {
  const std::string path = path_ + '/' + name;
  if (::mkdirat(fd_, name.c_str(), 0700) != 0 && errno != EEXIST) throw_errno("create", path);
  return {fd_, name, O_DIRECTORY, path};
}

void OpenFile::remove(const std::string& name) const {
  const std::string path = path_ + '/' + name;
  if (::unlinkat(fd_, name.c_str(), 0) == 0 || errno == ENOENT) return;
  if (errno != EISDIR) throw_errno("remove", path);
  const OpenFile inner(fd_, name, O_DIRECTORY, path);
  for (const std::string& child : inner.list()) inner.remove(child);
  if (::unlinkat(fd_, name.c_str(), AT_REMOVEDIR) != 0) throw_errno("remove", path);
}

std::uint64_t stamp_of(const struct stat& status) {
  std::uint64_t stamp = status.st_ino;
  for (const auto part : {status.st_size, status.st_mtim.tv_sec, status.st_mtim.tv_nsec,
                          status.st_ctim.tv_sec, status.st_ctim.tv_nsec})
    stamp = mix64(stamp) + static_cast<std::uint64_t>(part);
  return stamp;
}

bool has_kind(const struct stat& status, const Entry& entry) {
  if (entry.is_file()) return S_ISREG(status.st_mode);
  return entry.is_directory() ? S_ISDIR(status.st_mode) : S_ISLNK(status.st_mode);
}

const OpenFile& EntryTree::directory(std::size_t index) {
  while (!branch_.empty() &&
         (index < branch_.back().first || index >= listing_.entries[branch_.back().first].end))
    branch_.pop_back();
  if (index == Entry::top) return root_;
  if (branch_.empty() || branch_.back().first != index) {
    OpenFile opened(parent(index).fd(), listing_.entries[index].name, O_DIRECTORY,
                    listing_.path(index));
    branch_.emplace_back(index, std::move(opened));
  }
  return branch_.back().second;
}

const OpenFile& EntryTree::file(std::size_t index, int flags) {
  if (index != file_index_)
    file_ = OpenFile(parent(index).fd(), listing_.entries[index].name, flags, listing_.path(index));
  file_index_ = index;
  return file_;
}

}  // namespace canopy::files
