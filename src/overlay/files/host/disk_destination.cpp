// A receiver's directory. Its folder .canopy-files/GROUP_HASH holds partial trees and receipts.
#include <sys/file.h>
#include <sys/utsname.h>

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include "base/text.hpp"
#include "overlay/files/host/disk.hpp"
#include "overlay/files/host/disk_staging.hpp"

namespace canopy::files {
namespace {

constexpr const char* pending_folder = "pending";

std::string short_hash(std::string_view text) { return to_hex(view_of(sha256(text)).substr(0, 8)); }

std::filesystem::path created_directory(const std::filesystem::path& directory) {
  std::error_code error;
  std::filesystem::create_directories(directory, error);
  auto real = error ? directory : std::filesystem::canonical(directory, error);
  if (error)
    throw FileError(
        fmt::format("cannot receive into '{}': {}", directory.string(), error.message()));
  return real;
}

class DiskDestination final : public Destination {
 public:
  DiskDestination(const std::string& directory, const Locality& here)
      : into_(created_directory(directory)), folder_(short_hash(here.group + '@' + here.creator)) {
    utsname machine{};
    ::uname(&machine);
    identity_ = short_hash(machine.nodename + into_.string());
    lock();
  }

  std::string identity() const override { return identity_; }

  std::shared_ptr<Staging> stage(std::shared_ptr<const Manifest> manifest,
                                 const Names& skipped) override {
    lock();
    return std::make_shared<DiskStaging>(into_, open_state(), std::move(manifest), skipped);
  }

  std::vector<Receipt> receipts() override {
    std::vector<Receipt> all;
    for (const std::string& name : state_.list()) {
      const bool is_draft = name.ends_with(draft_suffix);
      if (!is_draft && !name.ends_with(receipt_suffix)) continue;
      const OpenFile file(state_.fd(), name, O_RDONLY, into_ / state_folder / folder_ / name);
      const auto size = std::min<std::size_t>(file.status().st_size, INT32_MAX);
      auto receipt = parse_as<Receipt>(file.read(0, size));
      if (receipt && is_draft) receipt->mutable_offer()->set_stage(Offer::SEALED);
      if (receipt) all.push_back(std::move(*receipt));
    }
    return all;
  }

  void forget(const Offer& offer) override {
    ::unlinkat(state_.fd(), (to_hex(offer.names_hash()) + receipt_suffix).c_str(), 0);
  }

  Names pending() override { return state_.ensure_directory(pending_folder).list(); }

  void set_pending(const std::string& id, bool is_pending) override {
    const OpenFile folder = open_state().ensure_directory(pending_folder);
    if (!is_pending) return folder.remove(id);
    const OpenFile mark(folder.fd(), id, O_WRONLY | O_CREAT, into_ / state_folder);
    folder.sync();
  }

  bool holds(const Listing& listing, const Names& skipped) override {
    EntryTree tree(open_root(), listing);
    for (const std::size_t top : listing.children(Entry::top)) {
      if (skipped.contains(listing.entries[top].name)) continue;
      for (std::size_t i = top; i < listing.entries[top].end; ++i) {
        const Entry& entry = listing.entries[i];
        const auto status = tree.find(i);
        if (!status || !has_kind(*status, entry) ||
            (entry.is_file() && std::cmp_not_equal(status->st_size, entry.size)))
          return false;
      }
    }
    return true;
  }

  BlockReader reader(const Listing& listing) override {
    return
        [&listing, tree = std::make_shared<EntryTree>(open_root(), listing)](std::uint64_t block) {
          const Extent extent = listing.extent(block);
          return tree->file(extent.entry, O_RDONLY).read(extent.offset, extent.size);
        };
  }

 private:
  OpenFile open_root() const { return {AT_FDCWD, into_, O_DIRECTORY, into_}; }
  OpenFile open_state() const {
    return open_root().ensure_directory(state_folder).ensure_directory(folder_);
  }

  // Somebody may have deleted the directory since the last transfer.
  void lock() {
    created_directory(into_);
    OpenFile current = open_state();
    if (state_.fd() >= 0 && current.status().st_ino == state_.status().st_ino) return;
    if (::flock(current.fd(), LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK)
      throw FileError(fmt::format("another receiver of this group is using '{}'", into_.string()));
    state_ = std::move(current);
  }

  const std::filesystem::path into_;
  const std::string folder_;
  std::string identity_;
  OpenFile state_;
};

}  // namespace

std::shared_ptr<Destination> open_destination(const std::string& directory, const Locality& here) {
  return std::make_shared<DiskDestination>(directory, here);
}

}  // namespace canopy::files
