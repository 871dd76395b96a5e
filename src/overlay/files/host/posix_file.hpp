// File descriptors, and access to a listing's entries that never follows a symbolic link.
// Functions block on the disk and throw FileError. Not thread-safe.
#pragma once

#include <sys/stat.h>
#include <utility>

#include "overlay/files/env.hpp"
#include "overlay/files/listing.hpp"

namespace canopy::files {

// Throws "cannot ACTION 'PATH'", with the reason from errno.
[[noreturn]] void throw_errno(std::string_view action, std::string_view path);

class OpenFile {
 public:
  OpenFile() = default;
  // Like openat() with O_NOFOLLOW. `path` names the file in errors.
  OpenFile(int directory, const std::string& name, int flags, std::string path);
  OpenFile(OpenFile&& other) noexcept { *this = std::move(other); }
  OpenFile& operator=(OpenFile&& other) noexcept;
  ~OpenFile();

  int fd() const noexcept { return fd_; }
  struct stat status() const;
  // The result is shorter if the file ends early.
  std::string read(std::uint64_t offset, std::size_t size) const;
  void write(std::uint64_t offset, std::string_view data) const;
  void set_mode(mode_t mode) const;
  void sync() const;

  // For a directory.
  Names list() const;
  std::optional<struct stat> find(const std::string& name) const;
  // Creates the subdirectory, for its owner only, unless it exists.
  OpenFile ensure_directory(const std::string& name) const;
  // Also removes what is below it, and accepts that it is missing.
  void remove(const std::string& name) const;

 private:
  int fd_ = -1;
  std::string path_;
};

// Changes whenever a file is written or replaced.
std::uint64_t stamp_of(const struct stat& status);
bool has_kind(const struct stat& status, const Entry& entry);

// A listing's entries below a directory. It keeps the latest file and its ancestors open, so a
// result is valid until the next call.
class EntryTree {
 public:
  EntryTree(OpenFile root, const Listing& listing) : root_(std::move(root)), listing_(listing) {}

  const OpenFile& directory(std::size_t index);  // also of Entry::top
  const OpenFile& parent(std::size_t index) { return directory(listing_.entries[index].parent); }
  // `flags` apply unless the file is still open.
  const OpenFile& file(std::size_t index, int flags);
  std::optional<struct stat> find(std::size_t index) {
    return parent(index).find(listing_.entries[index].name);
  }

 private:
  OpenFile root_;
  const Listing& listing_;
  std::vector<std::pair<std::size_t, OpenFile>> branch_;
  std::size_t file_index_ = Entry::top;
  OpenFile file_;
};

}  // namespace canopy::files
