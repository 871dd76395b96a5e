// Reads the files of a sender, and notices when they change.
#include <filesystem>
#include <map>

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include "overlay/files/host/disk.hpp"
#include "overlay/files/host/posix_file.hpp"

namespace canopy::files {
namespace {

class DiskSource final : public Source {
 public:
  explicit DiskSource(std::vector<std::string> paths) : paths_(std::move(paths)) {}

  std::string scan() override {
    if (paths_.empty()) throw FileError("there is no path to send");
    for (const std::string& path : paths_) add_root(path);
    std::string encoded;
    for (const auto& [name, path] : roots_) list(encoded, name, path, 0);
    return encoded;
  }

  std::string read(const Listing& listing, std::uint64_t block) override {
    const Extent extent = listing.extent(block);
    if (extent.entry != open_entry_) {
      const std::string path = path_of(listing, extent.entry);
      open_ = OpenFile(AT_FDCWD, path, O_RDONLY, path);
      open_entry_ = extent.entry;
    }
    std::string data = open_.read(extent.offset, extent.size);
    if (data.size() != extent.size || stamp_of(open_.status()) != stamps_[extent.entry])
      throw_changed(listing, extent.entry);
    return data;
  }

  void confirm_unchanged(const Listing& listing) const override {
    for (std::size_t i = 0; i < stamps_.size(); ++i) {
      struct stat status {};
      if (listing.entries[i].is_file() &&
          (::lstat(path_of(listing, i).c_str(), &status) != 0 || stamp_of(status) != stamps_[i]))
        throw_changed(listing, i);
    }
  }

 private:
  void add_root(const std::string& given) {
    std::error_code error;
    const std::filesystem::path real = std::filesystem::canonical(given, error);
    if (error) throw FileError(fmt::format("cannot read '{}': {}", given, error.message()));
    std::string name =
        std::filesystem::path(given.substr(0, given.find_last_not_of('/') + 1)).filename();
    if (name == "." || name == "..") name = real.filename();
    if (name.empty()) throw FileError("the root directory has no name to arrive under");
    if (!roots_.emplace(name, real).second)
      throw FileError(fmt::format("two of the paths would both arrive as '{}'", name));
  }

  void list(std::string& encoded, const std::string& name, const std::string& path,
            std::uint32_t depth) {
    struct stat status {};
    if (::lstat(path.c_str(), &status) != 0) throw_errno("read", path);
    if (stamps_.size() == entries_max)
      throw FileError(fmt::format("a transfer holds at most {} entries", entries_max));
    stamps_.push_back(stamp_of(status));
    ListedEntry entry;
    entry.set_depth(depth);
    entry.set_name(name);
    entry.set_mode(status.st_mode & 0777);
    if (S_ISREG(status.st_mode)) {
      if (::faccessat(AT_FDCWD, path.c_str(), R_OK, AT_EACCESS) != 0) throw_errno("read", path);
      entry.set_size(static_cast<std::uint64_t>(status.st_size));
    } else if (S_ISLNK(status.st_mode)) {
      entry.set_kind(ListedEntry::LINK);
      entry.set_target(std::filesystem::read_symlink(path).string());
    } else if (S_ISDIR(status.st_mode)) {
      entry.set_kind(ListedEntry::DIRECTORY);
    } else {
      throw FileError(fmt::format("'{}' is a device, socket or pipe, which cannot be sent", path));
    }
    Listing::append(encoded, entry);
    if (!S_ISDIR(status.st_mode) || depth == depth_max) return;
    for (const std::string& child : OpenFile(AT_FDCWD, path, O_DIRECTORY, path).list())
      if (child != state_folder) list(encoded, child, fmt::format("{}/{}", path, child), depth + 1);
  }

  std::string path_of(const Listing& listing, std::size_t index) const {
    const Entry& entry = listing.entries[index];
    return entry.parent == Entry::top ? roots_.at(entry.name)
                                      : path_of(listing, entry.parent) + '/' + entry.name;
  }

  [[noreturn]] static void throw_changed(const Listing& listing, std::size_t index) {
    throw FileError(fmt::format("'{}' changed while it was being sent", listing.path(index)));
  }

  const std::vector<std::string> paths_;
  std::map<std::string, std::string> roots_;  // real paths, by top-level name
  std::vector<std::uint64_t> stamps_;         // by entry
  std::size_t open_entry_ = Entry::top;
  OpenFile open_;
};

}  // namespace

std::shared_ptr<Source> open_source(std::vector<std::string> paths) {
  return std::make_shared<DiskSource>(std::move(paths));
}

}  // namespace canopy::files
