#include "files/host/posix_file.hpp"

#include <array>
#include <cerrno>
#include <climits>
#include <linux/fs.h>
#include <sys/ioctl.h>
#include <sys/uio.h>
#include <sys/xattr.h>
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
OpenFile::OpenFile(int directory, const std::string& name, int flags, std::string path, mode_t mode)
    : fd_(::openat(directory, name.c_str(), flags | O_NOFOLLOW | O_CLOEXEC | O_NONBLOCK, mode)),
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

void OpenFile::read(std::uint64_t offset, std::size_t size, std::string& data) const {
  data.resize(size);
  std::size_t done = 0;
  while (done < size) {
    const ssize_t count = ::pread(fd_, &data[done], size - done, static_cast<off_t>(offset + done));
    if (count == 0) break;
    if (count < 0 && errno != EINTR) throw_errno("read", path_);
    if (count > 0) done += static_cast<std::size_t>(count);
  }
  data.resize(done);
}

void OpenFile::write(std::uint64_t offset, std::string_view data) const {
  for (std::size_t done = 0; done < data.size();) {
    const ssize_t count =
        ::pwrite(fd_, &data[done], data.size() - done, static_cast<off_t>(offset + done));
    if (count < 0 && errno != EINTR) throw_errno("write", path_);
    if (count > 0) done += static_cast<std::size_t>(count);
  }
}

// One large write costs the file system much less than several small ones.
void OpenFile::write(std::uint64_t offset, std::span<const std::string_view> parts) const {
  if (parts.size() == 1 || parts.size() > IOV_MAX) {
    for (const std::string_view part : parts)
      write(std::exchange(offset, offset + part.size()), part);
    return;
  }
  std::vector<iovec> pieces;
  for (const std::string_view part : parts)
    pieces.push_back({const_cast<char*>(part.data()), part.size()});
  auto done = static_cast<std::size_t>(std::max<ssize_t>(
      ::pwritev(fd_, pieces.data(), static_cast<int>(pieces.size()), static_cast<off_t>(offset)),
      0));
  // The plain calls finish a short write, or report its error.
  for (const std::string_view part : parts) {
    const std::size_t written = std::min(done, part.size());
    write(offset + written, part.substr(written));
    done -= written;
    offset += part.size();
  }
}

void OpenFile::copy_from(const OpenFile& source) const {
  constexpr off_t piece_bytes = 256 << 10;
  if (::ioctl(fd_, FICLONE, source.fd_) == 0) return;
  const off_t size = source.status().st_size;
  std::string data;
  for (off_t offset = 0, end = 0; offset < size; offset += std::ssize(data)) {
    if (offset >= end) {
      const off_t start = ::lseek(source.fd_, offset, SEEK_DATA);
      if (start < 0 && errno == ENXIO) break;
      offset = std::max(offset, start);
      end = ::lseek(source.fd_, offset, SEEK_HOLE);
      if (end <= offset) end = size;
    }
    source.read(offset, std::min(piece_bytes, end - offset), data);
    if (data.empty()) break;
    write(offset, data);
  }
  resize(size);
}

void OpenFile::resize(std::uint64_t size) const {
  if (::ftruncate(fd_, static_cast<off_t>(size)) != 0) throw_errno("write", path_);
}

void OpenFile::set_mode(mode_t mode) const {
  if (::fchmod(fd_, mode) == 0) return;
  throw FileError(fmt::format(
      "cannot set the mode of '{}': {}; on a file system without modes, receive with --no-perms",
      path_, std::generic_category().message(errno)));
}

// Some file systems cannot sync a directory, and store its changes at once.
void OpenFile::sync() const {
  if (::fsync(fd_) == 0) return;
  const int error = errno;
  if ((error == EINVAL || error == ENOTSUP) && S_ISDIR(status().st_mode)) return;
  errno = error;
  throw_errno("sync", path_);
}

void OpenFile::close() {
  if (fd_ >= 0 && ::close(std::exchange(fd_, -1)) != 0 && errno != EINTR)
    throw_errno("close", path_);
}

OpenFile OpenFile::open(const std::string& name, int flags, mode_t mode) const {
  std::string path;
  path.reserve(path_.size() + 1 + name.size());
  path.append(path_).append(1, '/').append(name);
  return {fd_, name, flags, std::move(path), mode};
}

OpenFile OpenFile::reopen() const { return {fd_, ".", O_DIRECTORY, path_}; }

Names OpenFile::list() const {
  Names names;
  for_each_name([&](std::string_view name) { names.emplace(name); });
  return names;
}

void OpenFile::for_each_name(const std::function<void(std::string_view)>& visit) const {
  OpenFile own = reopen();
  const std::unique_ptr<DIR, int (*)(DIR*)> stream(::fdopendir(own.fd_), ::closedir);
  if (!stream) throw_errno("list", path_);
  own.fd_ = -1;
  for (errno = 0; const dirent* entry = ::readdir(stream.get()); errno = 0)
    if (const std::string_view name = entry->d_name; name != "." && name != "..") visit(name);
  if (errno != 0) throw_errno("list", path_);
}

std::optional<struct stat> OpenFile::find(const std::string& name) const {
  struct stat result {};
  if (::fstatat(fd_, name.c_str(), &result, AT_SYMLINK_NOFOLLOW) == 0) return result;
  if (errno != ENOENT) throw_errno("examine", path_ + '/' + name);
  return std::nullopt;
}

std::string OpenFile::link_target(const std::string& name) const {
  std::array<char, 4096> target{};
  const ssize_t size = ::readlinkat(fd_, name.c_str(), target.data(), target.size());
  return {target.data(), static_cast<std::size_t>(std::max<ssize_t>(size, 0))};
}

// A bind mount differs only in its mount id, which Linux has reported since 5.8. A subvolume
// differs only in its device, but so may a plain file of an overlay.
bool OpenFile::has_mount_at(const std::string& name) const {
  struct statx own {};
  struct statx other {};
  constexpr unsigned wanted = STATX_TYPE | STATX_MNT_ID;
  if (::statx(fd_, "", AT_EMPTY_PATH, wanted, &own) != 0 ||
      ::statx(fd_, name.c_str(), AT_SYMLINK_NOFOLLOW, wanted, &other) != 0)
    return false;
  return own.stx_mnt_id != other.stx_mnt_id ||
         (S_ISDIR(other.stx_mode) &&
          (own.stx_dev_major != other.stx_dev_major || own.stx_dev_minor != other.stx_dev_minor));
}

std::string OpenFile::read_file(const std::string& name) const {
  const OpenFile file = open(name, O_RDONLY);
  std::string data;
  file.read(0, std::min<std::size_t>(file.status().st_size, INT32_MAX), data);
  return data;
}

void OpenFile::write_file(const std::string& name, std::string_view data, bool sync) const {
  OpenFile file = open(name, O_WRONLY | O_CREAT | O_TRUNC);
  file.write(0, data);
  if (sync) file.sync();
  file.close();
}

void OpenFile::replace_file(const std::string& name, std::string_view data, bool sync) const {
  constexpr const char* unfinished = "unfinished";
  write_file(unfinished, data, sync);
  if (!rename(unfinished, *this, name)) throw_errno("write to", path_);
  if (sync) this->sync();
}

std::optional<OpenFile> OpenFile::open_below(const std::filesystem::path& path) const {
  OpenFile directory = reopen();
  for (const auto& name : path) {
    const auto status = directory.find(name);
    if (!status || !S_ISDIR(status->st_mode)) return std::nullopt;
    directory = directory.open(name, O_DIRECTORY);
  }
  return directory;
}

OpenFile OpenFile::ensure_directory(const std::string& name) const {
  if (::mkdirat(fd_, name.c_str(), 0700) != 0 && errno != EEXIST)
    throw_errno("create", path_ + '/' + name);
  return open(name, O_DIRECTORY);
}

bool OpenFile::rename(const std::string& name, const OpenFile& to, const std::string& new_name,
                      unsigned flags) const noexcept {
  return ::renameat2(fd_, name.c_str(), to.fd_, new_name.c_str(), flags) == 0;
}

void OpenFile::link_or_copy(const std::string& name, const OpenFile& to) const {
  if (::linkat(fd_, name.c_str(), to.fd_, name.c_str(), 0) == 0) return;
  if (const std::string target = link_target(name); !target.empty()) {
    if (::symlinkat(target.c_str(), to.fd_, name.c_str()) != 0)
      throw_errno("create", to.path_ + '/' + name);
    return;
  }
  const OpenFile source = open(name, O_RDONLY);
  const struct stat status = source.status();
  if (!S_ISREG(status.st_mode)) throw FileError(fmt::format("cannot copy '{}'", source.path_));
  OpenFile copy = to.open(name, O_WRONLY | O_CREAT | O_EXCL);
  copy.copy_from(source);
  // A file system without hard links may have no modes or times either.
  ::fchmod(copy.fd_, status.st_mode & 0777);
  ::futimens(copy.fd_, std::array{status.st_atim, status.st_mtim}.data());
  copy.sync();
  copy.close();
}

OpenFile OpenFile::open_to_empty(const std::string& name, std::size_t depth) const {
  if (depth == walk_depth_max || has_mount_at(name))
    throw FileError(
        fmt::format("cannot remove '{}/{}', which is a mount or lies too deep", path_, name));
  OpenFile inner = open(name, O_DIRECTORY);
  if ((inner.status().st_mode & 0700) != 0700) ::fchmod(inner.fd_, 0700);
  return inner;
}

void OpenFile::remove(const std::string& name, std::size_t depth) const {
  const std::string path = path_ + '/' + name;
  if (::unlinkat(fd_, name.c_str(), 0) == 0 || errno == ENOENT) return;
  if (errno != EISDIR) throw_errno("remove", path);
  const OpenFile inner = open_to_empty(name, depth);
  for (const std::string& child : inner.list()) attempt([&] { inner.remove(child, depth + 1); });
  if (::unlinkat(fd_, name.c_str(), AT_REMOVEDIR) != 0) throw_errno("remove", path);
}

std::uint64_t stamp_of(const struct stat& status) {
  std::uint64_t stamp = status.st_ino;
  for (const auto part : {status.st_size, status.st_mtim.tv_sec, status.st_mtim.tv_nsec,
                          status.st_ctim.tv_sec, status.st_ctim.tv_nsec})
    stamp = mix64(stamp) + static_cast<std::uint64_t>(part);
  return stamp;
}

bool looks_readable(const struct stat& status, uid_t user) {
  const mode_t needed = status.st_uid == user ? 0400 : 0044;
  return (status.st_mode & needed) == needed;
}

bool has_kind(const struct stat& status, const Entry& entry) {
  if (entry.is_file()) return S_ISREG(status.st_mode);
  return entry.is_directory() ? S_ISDIR(status.st_mode) : S_ISLNK(status.st_mode);
}

std::string read_attribute(const OpenFile& file, const char* name) {
  std::string value(std::max<ssize_t>(::fgetxattr(file.fd(), name, nullptr, 0), 0), '\0');
  if (!value.empty())
    value.resize(std::max<ssize_t>(::fgetxattr(file.fd(), name, value.data(), value.size()), 0));
  return value;
}

void copy_ownership(const OpenFile& from, const OpenFile& to) {
  constexpr const char* acl_name = "system.posix_acl_access";
  const struct stat wanted = from.status();
  if (::fchown(to.fd(), wanted.st_uid, wanted.st_gid) != 0)
    std::ignore = ::fchown(to.fd(), static_cast<uid_t>(-1), wanted.st_gid);
  if (const std::string acl = read_attribute(from, acl_name); acl != read_attribute(to, acl_name))
    acl.empty() ? ::fremovexattr(to.fd(), acl_name)
                : ::fsetxattr(to.fd(), acl_name, acl.data(), acl.size(), 0);
  if (((to.status().st_mode ^ wanted.st_mode) & 07777) != 0)
    ::fchmod(to.fd(), wanted.st_mode & 07777);
}

const OpenFile& EntryTree::directory(std::size_t index) {
  while (!branch_.empty() &&
         (index < branch_.back().first || index >= listing_.entries[branch_.back().first].end))
    branch_.pop_back();
  if (index == Entry::top) return root_;
  if (branch_.empty() || branch_.back().first != index) {
    OpenFile opened = grafts_ != nullptr && grafts_->contains(index)
                          ? grafts_->at(index).reopen()
                          : OpenFile(parent(index).fd(), listing_.entries[index].name, O_DIRECTORY,
                                     listing_.path(index));
    branch_.emplace_back(index, std::move(opened));
  }
  return branch_.back().second;
}

const OpenFile& EntryTree::file(std::size_t index, int flags, mode_t mode) {
  if (index == file_index_) return file_;
  file_index_ = Entry::top;
  file_.close();
  file_ =
      OpenFile(parent(index).fd(), listing_.entries[index].name, flags, listing_.path(index), mode);
  file_index_ = index;
  return file_;
}

const OpenFile& EntryTree::file(std::size_t index, CloseBatch& closing) {
  if (index != file_index_) closing.add(file_.release());
  return file(index, O_RDONLY);
}

void EntryTree::close() {
  branch_.clear();
  file_index_ = Entry::top;
  file_.close();
}

}  // namespace canopy::files
