// Reads the files of a sender, and notices when they change.
#include <algorithm>
#include <filesystem>
#include <map>

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include "files/exclusion.hpp"
#include "files/host/disk.hpp"
#include "files/host/posix_file.hpp"

namespace canopy::files {
namespace {

class DiskSource final : public Source {
 public:
  explicit DiskSource(SendFilesOptions options) : options_(std::move(options)) {}

  std::string scan() override {
    for (std::string& pattern : options_.exclude) pattern = normalize_pattern(pattern);
    check_patterns(options_.exclude);
    if (options_.paths.empty()) throw FileError("there is no path to send");
    for (const std::string& path : options_.paths) add_root(path);
    for (const auto& [name, path] : roots_) list(name, path, AT_FDCWD, path);
    if (stamps_.empty()) throw FileError("every path is excluded");
    const TreeOptions tree{options_.replace, has_unsafe_links_, options_.times, options_.sparse,
                           options_.exclude};
    return Listing::encode(tree) + std::exchange(encoded_, {});
  }

  BlockReader reader(const Listing& listing) const override { return make_reader(listing, true); }
  BlockReader hash_reader(const Listing& listing) const override {
    return make_reader(listing, false);
  }

  void confirm_unchanged(const Listing& listing) const override {
    Cursor cursor;
    std::size_t i = 0;
    attempt([&] {
      while (i < stamps_.size() && is_unchanged(listing, i, cursor)) ++i;
    });
    if (i < stamps_.size()) throw_changed(listing, i);
  }

 private:
  // The latest file and directory stay open, so the kernel need not walk a whole path each time.
  struct Cursor {
    std::size_t entry = Entry::top;
    std::size_t parent = Entry::top;
    OpenFile file;
    OpenFile directory;
  };

  // Returns an entry's directory and name, as openat() takes them.
  std::pair<int, const std::string&> locate(const Listing& listing, std::size_t index,
                                            Cursor& cursor) const {
    if (const auto real = real_paths_.find(index); real != real_paths_.end())
      return {AT_FDCWD, real->second};
    const Entry& entry = listing.entries[index];
    if (entry.parent != cursor.parent) {
      const std::string path = path_of(listing, entry.parent);
      cursor.directory = OpenFile(AT_FDCWD, path, O_DIRECTORY | O_PATH, path);
      cursor.parent = entry.parent;
    }
    return {cursor.directory.fd(), entry.name};
  }

  // Checking a file costs almost as much as reading a short block.
  BlockReader make_reader(const Listing& listing, bool checks_short_blocks) const {
    const auto cursor = std::make_shared<Cursor>();
    return [this, &listing, cursor, checks_short_blocks](std::uint64_t block, std::string& data) {
      const auto [entry, offset, size] = listing.extent(block);
      OpenFile& file = cursor->file;
      if (entry != cursor->entry) {
        const auto [directory, name] = locate(listing, entry, *cursor);
        cursor->entry = Entry::top;
        closing_.add(file.release());
        file = directory == AT_FDCWD ? OpenFile(directory, name, O_RDONLY, name)
                                     : cursor->directory.open(name, O_RDONLY);
        cursor->entry = entry;
      }
      file.read(offset, size, data);
      const bool checks = checks_short_blocks || size == listing.block_bytes;
      if (data.size() != size || (checks && stamp_of(file.status()) != stamps_[entry]))
        throw_changed(listing, entry);
    };
  }

  bool is_unchanged(const Listing& listing, std::size_t index, Cursor& cursor) const {
    if (!listing.entries[index].is_file()) return true;
    const auto [directory, name] = locate(listing, index, cursor);
    struct stat status {};
    return ::fstatat(directory, name.c_str(), &status, AT_SYMLINK_NOFOLLOW) == 0 &&
           stamp_of(status) == stamps_[index];
  }

  static std::string resolved(const std::string& path) {
    std::error_code error;
    std::string real = std::filesystem::canonical(path, error);
    if (error) throw FileError(fmt::format("cannot read '{}': {}", path, error.message()));
    return real;
  }

  void add_root(const std::string& given) {
    const std::filesystem::path real = resolved(given);
    std::string name =
        std::filesystem::path(given.substr(0, given.find_last_not_of('/') + 1)).filename();
    if (name == "." || name == "..") name = real.filename();
    if (name.empty()) throw FileError("the root directory has no name to arrive under");
    if (!roots_.emplace(name, real).second)
      throw FileError(fmt::format("two of the paths would both arrive as '{}'", name));
  }

  // `listed` is its path in the transfer, and `given` the one on this disk. `name` is the latter
  // relative to the directory `parent`.
  void list(const std::string& listed, const std::string& given, int parent,
            const std::string& name) {
    if (is_excluded(options_.exclude, listed, false)) return;
    struct stat status {};
    if (::fstatat(parent, name.c_str(), &status, AT_SYMLINK_NOFOLLOW) != 0)
      throw_errno("read", given);
    const bool is_followed = options_.copy_links && S_ISLNK(status.st_mode);
    const std::string target = is_followed ? resolved(given) : std::string();
    const std::string& path = is_followed ? target : given;
    if (is_followed && ::lstat(path.c_str(), &status) != 0) throw_errno("read", path);
    if (is_protected(options_.exclude, listed, S_ISDIR(status.st_mode))) return;
    if (stamps_.size() == entries_max)
      throw FileError(fmt::format("a transfer holds at most {} entries", entries_max));
    if (is_followed || branch_.empty()) real_paths_[stamps_.size()] = path;
    stamps_.push_back(stamp_of(status));
    Listing::append(encoded_, describe_entry(branch_.empty() ? listed : name, path, status));
    if (!S_ISDIR(status.st_mode) || branch_.size() == depth_max) return;
    if (std::ranges::count(branch_, path) != 0)
      throw FileError(fmt::format("'{}' is a link to a directory that contains it", listed));
    branch_.push_back(path);
    const OpenFile directory(AT_FDCWD, path, O_DIRECTORY, path);
    std::string child_listed = listed + '/';
    std::string child_path = path + '/';
    for (const std::string& child : directory.list()) {
      if (is_reserved(child)) continue;
      child_listed.replace(listed.size() + 1, std::string::npos, child);
      child_path.replace(path.size() + 1, std::string::npos, child);
      list(child_listed, child_path, directory.fd(), child);
    }
    branch_.pop_back();
  }

  const ListedEntry& describe_entry(const std::string& name, const std::string& path,
                                    const struct stat& status) {
    ListedEntry& entry = described_;
    entry.Clear();
    entry.set_depth(static_cast<std::uint32_t>(branch_.size()));
    entry.set_name(name);
    entry.set_mode(status.st_mode & 0777);
    if (options_.times) {
      entry.set_modified_s(status.st_mtim.tv_sec);
      entry.set_modified_ns(static_cast<std::uint32_t>(status.st_mtim.tv_nsec));
    }
    if (S_ISREG(status.st_mode)) {
      if (!looks_readable(status, user_) &&
          ::faccessat(AT_FDCWD, path.c_str(), R_OK, AT_EACCESS) != 0)
        throw_errno("read", path);
      entry.set_size(static_cast<std::uint64_t>(status.st_size));
    } else if (S_ISLNK(status.st_mode)) {
      entry.set_kind(ListedEntry::LINK);
      entry.set_target(std::filesystem::read_symlink(path).string());
      has_unsafe_links_ |= options_.unsafe_links && !stays_inside(entry.target(), entry.depth());
    } else if (S_ISDIR(status.st_mode)) {
      entry.set_kind(ListedEntry::DIRECTORY);
    } else {
      throw FileError(fmt::format(
          "'{}' is a device, socket or pipe, which cannot be sent: use --exclude", path));
    }
    return entry;
  }

  std::string path_of(const Listing& listing, std::size_t index) const {
    if (const auto real = real_paths_.find(index); real != real_paths_.end()) return real->second;
    const Entry& entry = listing.entries[index];
    return path_of(listing, entry.parent) + '/' + entry.name;
  }

  [[noreturn]] static void throw_changed(const Listing& listing, std::size_t index) {
    throw FileError(fmt::format("'{}' changed while it was being sent", listing.path(index)));
  }

  const uid_t user_ = ::geteuid();
  mutable CloseBatch closing_;
  SendFilesOptions options_;
  std::map<std::string, std::string> roots_;       // real paths, by top-level name
  std::map<std::size_t, std::string> real_paths_;  // of those and of followed links, by entry
  std::vector<std::uint64_t> stamps_;              // by entry
  std::vector<std::string> branch_;                // the directories that are being listed
  ListedEntry described_;                          // whose strings keep their memory
  std::string encoded_;
  bool has_unsafe_links_ = false;
};

}  // namespace

std::shared_ptr<Source> open_source(const SendFilesOptions& options) {
  return std::make_shared<DiskSource>(options);
}

}  // namespace canopy::files
