// File descriptors, and access to a listing's entries that never follows a symbolic link.
// Functions block on the disk and throw FileError. Only const functions are thread-safe.
#pragma once

#include <filesystem>
#include <map>
#include <span>
#include <sys/stat.h>
#include <utility>

#include "files/env.hpp"
#include "files/host/close_batch.hpp"
#include "files/listing.hpp"

namespace canopy::files {

// Throws "cannot ACTION 'PATH'", with the reason from errno.
[[noreturn]] void throw_errno(std::string_view action, std::string_view path);

class OpenFile {
 public:
  OpenFile() = default;
  // Like openat() with O_NOFOLLOW. `path` names the file in errors.
  OpenFile(int directory, const std::string& name, int flags, std::string path, mode_t mode = 0600);
  OpenFile(OpenFile&& other) noexcept { *this = std::move(other); }
  OpenFile& operator=(OpenFile&& other) noexcept;
  ~OpenFile();

  int fd() const noexcept { return fd_; }
  const std::string& path() const noexcept { return path_; }
  struct stat status() const;
  // The result is shorter if the file ends early.
  void read(std::uint64_t offset, std::size_t size, std::string& data) const;
  void write(std::uint64_t offset, std::string_view data) const;
  void write(std::uint64_t offset, std::span<const std::string_view> parts) const;
  // Fills an empty file, sharing the blocks if the file system can. It keeps holes.
  void copy_from(const OpenFile& source) const;
  void resize(std::uint64_t size) const;
  void set_mode(mode_t mode) const;
  void sync() const;
  // Network file systems may report a failed write only now.
  void close();
  // The caller must close the result.
  int release() noexcept { return std::exchange(fd_, -1); }

  // The rest is for a directory.
  OpenFile open(const std::string& name, int flags, mode_t mode = 0600) const;
  OpenFile reopen() const;
  // Nothing if a part of the relative path is missing, or is not a directory.
  std::optional<OpenFile> open_below(const std::filesystem::path& path) const;
  Names list() const;
  // The same names in no order, without holding them in memory.
  void for_each_name(const std::function<void(std::string_view)>& visit) const;
  std::optional<struct stat> find(const std::string& name) const;
  // Empty if it is no link.
  std::string link_target(const std::string& name) const;
  // Whether renaming between this directory and the entry is impossible.
  bool has_mount_at(const std::string& name) const;
  std::string read_file(const std::string& name) const;
  void write_file(const std::string& name, std::string_view data, bool sync) const;
  // The same in one step, through the file "unfinished". `sync` covers this directory too.
  void replace_file(const std::string& name, std::string_view data, bool sync) const;
  // Creates the subdirectory, for its owner only, unless it exists.
  OpenFile ensure_directory(const std::string& name) const;
  // Returns false, and leaves errno set, if it fails. `flags` are those of renameat2().
  bool rename(const std::string& name, const OpenFile& to, const std::string& new_name,
              unsigned flags = 0) const noexcept;
  // Gives a file or link the same name in another directory, or else copies it there.
  void link_or_copy(const std::string& name, const OpenFile& to) const;
  // Opens a subdirectory and makes it writable. Refuses a mount, and a depth of `walk_depth_max`.
  OpenFile open_to_empty(const std::string& name, std::size_t depth) const;
  // Also removes what is below it, but nothing on another mount. It accepts that it is missing.
  void remove(const std::string& name, std::size_t depth = 0) const;

 private:
  int fd_ = -1;
  std::string path_;
};

// For walks through directories that others have made.
inline constexpr std::size_t walk_depth_max = 400;

// Changes whenever a file is written, linked or replaced.
std::uint64_t stamp_of(const struct stat& status);
// Whether the mode alone shows that the user may read a file, which saves asking the kernel.
// Opening it can still fail.
bool looks_readable(const struct stat& status, uid_t user);
bool has_kind(const struct stat& status, const Entry& entry);
// Nothing if the file system or the file has no such extended attribute.
std::string read_attribute(const OpenFile& file, const char* name);
// Only a privileged receiver can give a directory away, so errors are ignored.
void copy_ownership(const OpenFile& from, const OpenFile& to);

// A listing's entries below a directory. It keeps the latest file and its ancestors open, so a
// result is valid until the next call.
class EntryTree {
 public:
  using Grafts = std::map<std::size_t, OpenFile>;  // directories that are elsewhere, by entry

  EntryTree(OpenFile root, const Listing& listing, const Grafts* grafts = nullptr)
      : root_(std::move(root)), listing_(listing), grafts_(grafts) {}

  const OpenFile& directory(std::size_t index);  // also of Entry::top
  const OpenFile& parent(std::size_t index) { return directory(listing_.entries[index].parent); }
  // `flags` and `mode` apply unless the file is still open.
  const OpenFile& file(std::size_t index, int flags, mode_t mode = 0600);
  // The same for reading. It leaves closing the previous file to `closing`.
  const OpenFile& file(std::size_t index, CloseBatch& closing);
  std::optional<struct stat> find(std::size_t index) {
    return parent(index).find(listing_.entries[index].name);
  }
  // Closes all but the root.
  void close();

 private:
  OpenFile root_;
  const Listing& listing_;
  const Grafts* grafts_;
  std::vector<std::pair<std::size_t, OpenFile>> branch_;
  std::size_t file_index_ = Entry::top;
  OpenFile file_;
};

}  // namespace canopy::files
