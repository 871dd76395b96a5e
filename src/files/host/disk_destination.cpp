// A receiver's directory.
#include <algorithm>
#include <array>

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include "base/text.hpp"
#include "files/host/comparison.hpp"
#include "files/host/disk.hpp"
#include "files/host/disk_staging.hpp"
#include "files/host/old_tree_sweep.hpp"

namespace canopy::files {
namespace {

// By Destination::Marks.
constexpr std::array mark_folders{"pending", "withdrawn", "group", succeeded_folder};
constexpr const char* identity_file = "identity";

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

// Containers may share a host name and a path, and copies of a directory their stored token.
std::string read_identity(const Workspace& workspace, const Locality& here) {
  const OpenFile& state = workspace.state();
  std::string token;
  attempt([&] { token = state.read_file(identity_file); });
  if (token.empty())
    attempt([&] { state.write_file(identity_file, token = random_token(), false); });
  return short_hash(fmt::format("{} {} {} {}", token, state.status().st_ino, here.machine,
                                workspace.into.string()));
}

class DiskDestination final : public Destination {
 public:
  DiskDestination(const ReceiveFilesOptions& options, const Locality& here)
      : options_(options),
        workspace_(std::make_shared<Workspace>(
            created_directory(options.into), short_hash(here.group + '@' + here.creator), options)),
        identity_(read_identity(*workspace_, here)) {
    workspace_->kept.add_name_tags();
    recover_old_trees(*workspace_);
  }

  std::string identity() const override { return identity_; }
  void confirm_sole_use() override { workspace()->confirm_sole_use(); }

  std::shared_ptr<Staging> stage(const StagingRequest& request) override {
    return make_staging(renewed_workspace(), request);
  }

  std::vector<Receipt> receipts() override {
    const auto space = workspace();
    std::vector<Receipt> all;
    for (const char* suffix : {receipt_suffix, draft_suffix}) {
      for (const std::string& stem : space->stems_with(suffix)) {
        auto receipt = parse_as<Receipt>(space->state().read_file(stem + suffix));
        if (receipt && suffix == draft_suffix) receipt->mutable_offer()->set_stage(Offer::SEALED);
        if (receipt) all.push_back(std::move(*receipt));
      }
    }
    return all;
  }

  void forget(const Offer& offer) override {
    ::unlinkat(workspace()->state().fd(), (to_hex(offer.names_hash()) + receipt_suffix).c_str(), 0);
  }

  Names marks(Marks kind) override {
    const auto space = workspace();
    const char* folder = mark_folders.at(static_cast<std::size_t>(kind));
    return space->state().find(folder) ? space->state().open(folder, O_DIRECTORY).list() : Names();
  }

  void set_mark(Marks kind, const std::string& name, bool is_set) override {
    if (kind == Marks::group)
      is_set ? void(group_marks_.insert(name)) : void(group_marks_.erase(name));
    write_mark(*renewed_workspace(), kind, name, is_set);
  }

  std::vector<std::string> sweep(const SweepRequest& request) override {
    const auto space = workspace();
    const auto has = [](const Names& hashes, const std::string& stem) {
      return std::ranges::count(hashes, stem,
                                [](const std::string& hash) { return to_hex(hash); }) != 0;
    };
    Names abandoned = space->stems_with(partial_suffix);
    abandoned.merge(space->stems_with(draft_suffix));
    std::erase_if(abandoned, [&](const std::string& stem) {
      return has(request.listed, stem) || !(request.lists_all || has(request.withdrawn, stem));
    });
    const auto tidy = [&](const Env::Task& step) {
      if (const Problem problem = attempt(step))
        space->warn_once(problem.text, "cannot free disk space: " + problem.text);
    };
    tidy([&] { space->remove_unclaimed(abandoned); });
    space->kept.set_gone(request.gone);
    const auto limit = [&](const std::string& tag) {
      return !request.present || request.present->contains(tag) ? SIZE_MAX : 0;
    };
    tidy([&] { space->kept.trim(limit); });
    recover_old_trees(*space);
    tidy([&] { sweep_old_trees(*space, request.is_last, request.gone); });
    return space->take_warnings();
  }

  bool has(const std::string& name) override {
    bool exists = true;  // in doubt
    attempt([&] { exists = workspace()->open_root().find(name).has_value(); });
    return exists;
  }

  Differences compare(const Manifest& manifest, const Names& skipped, bool is_thorough) override {
    return compare_tree(*workspace(), manifest, skipped, is_thorough);
  }

  BlockReader reader(const Manifest& manifest, bool installed_only) override {
    const auto space = workspace();
    const auto blocks = std::make_shared<StoredBlocks>(
        manifest, installed_only ? std::nullopt : space->kept.open_files(), space->open_root());
    return [space, blocks, &listing = manifest.listing()](std::uint64_t block, std::string& data) {
      if (blocks->read(block, data)) return;
      space->set_differing({hash_of_entry(listing, listing.extent(block).entry)}, true);
      throw_corrupt(listing, block);
    };
  }

  std::vector<Offer> kept() override { return workspace()->kept.list(); }

  void keep(const Offer& offer, const Manifest& manifest) override {
    const auto space = workspace();
    if (std::ranges::count(space->kept.list(), offer.content_hash(), &Offer::content_hash) != 0)
      return;
    const Listing& listing = manifest.listing();
    EntryTree installed(space->open_root(), listing);
    std::string data;
    // A file that has been changed since its installation is left out.
    const auto copy = [&](std::size_t index, const OpenFile& kept) {
      const Entry& entry = listing.entries[index];
      if (std::cmp_not_equal(installed.file(index, O_RDONLY).status().st_size, entry.size))
        return false;
      kept.copy_from(installed.file(index, O_RDONLY));
      for (std::uint64_t block = entry.first_block; block < entry.end_block; ++block) {
        kept.read(listing.extent(block).offset, listing.extent(block).size, data);
        if (!manifest.matches(block, data)) return false;
      }
      return true;
    };
    space->kept.add_files(manifest, copy, true);
    space->kept.add_version(offer, manifest);
  }

  std::string kept_manifest(const std::string& content_hash, std::uint64_t offset,
                            std::size_t size) override {
    std::string data;
    workspace()->kept.open_manifest(content_hash).read(offset, size, data);
    return data;
  }

 private:
  static void write_mark(const Workspace& space, Marks kind, const std::string& name, bool is_set) {
    const OpenFile folder =
        space.state().ensure_directory(mark_folders.at(static_cast<std::size_t>(kind)));
    if (!is_set) return folder.remove(name);
    folder.write_file(name, {}, false);
    folder.sync();
  }

  std::shared_ptr<Workspace> workspace() const {
    const std::lock_guard lock(mutex_);
    return workspace_;
  }

  // Somebody may have deleted the directory. What is known of the group must survive that.
  std::shared_ptr<Workspace> renewed_workspace() {
    auto old = workspace();
    if (old->is_in_place()) return old;
    auto fresh = std::make_shared<Workspace>(created_directory(old->into), old->folder, options_);
    for (const std::string& name : group_marks_) write_mark(*fresh, Marks::group, name, true);
    const std::lock_guard lock(mutex_);
    return workspace_ = fresh;
  }

  const ReceiveFilesOptions options_;
  mutable std::mutex mutex_;
  std::shared_ptr<Workspace> workspace_;
  const std::string identity_;
  Names group_marks_ = marks(Marks::group);
};

}  // namespace

std::shared_ptr<Destination> open_destination(const ReceiveFilesOptions& options,
                                              const Locality& here) {
  return std::make_shared<DiskDestination>(options, here);
}

}  // namespace canopy::files
