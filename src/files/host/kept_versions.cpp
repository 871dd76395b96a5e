#include "files/host/kept_versions.hpp"

#include <algorithm>
#include <charconv>

#include <fcntl.h>
#include <unistd.h>

#include "base/codec/bytes.hpp"
#include "base/text.hpp"
#include "files/catalog.hpp"

namespace canopy::files {
namespace {

constexpr const char* kept_folder = "kept";
constexpr const char* kept_files_folder = "files";
constexpr const char* offer_suffix = ".offer";
constexpr const char* manifest_suffix = ".manifest";
constexpr const char* unfinished_name = "unfinished";

[[noreturn]] void throw_damaged_manifest(const OpenFile& file) {
  throw FileError("'" + file.path() + "' is damaged");
}

// Reads a file forwards through a small buffer. A result is valid until the next call.
class WindowReader {
 public:
  WindowReader(const OpenFile& file, std::uint64_t offset) : file_(file), offset_(offset) {}

  std::string_view take(std::size_t size) {
    const std::string_view bytes = peek(size);
    rest_.remove_prefix(size);
    offset_ += size;
    return bytes;
  }

  // Reads a length and as many bytes, which must lie before the offset `end`.
  std::string_view text(std::uint64_t end) {
    queue::ByteReader in(peek(length_bytes_max));
    const std::uint64_t size = in.varint();
    take(length_bytes_max - in.rest().size());
    if (offset_ + size > end) throw_damaged_manifest(file_);
    return take(size);
  }

 private:
  static constexpr std::size_t window_bytes = std::size_t{256} << 10;
  static constexpr std::size_t length_bytes_max = 5;

  std::string_view peek(std::size_t size) {
    if (rest_.size() < size) {
      file_.read(offset_, std::max(size, window_bytes), window_);
      rest_ = window_;
    }
    if (rest_.size() < size) throw_damaged_manifest(file_);
    return rest_.substr(0, size);
  }

  const OpenFile& file_;
  std::uint64_t offset_;
  std::string window_;
  std::string_view rest_;
};

}  // namespace

std::vector<Offer> KeptVersions::list() const {
  std::vector<Offer> all;
  if (!state_.find(kept_folder)) return all;
  const OpenFile folder = state_.open(kept_folder, O_DIRECTORY);
  for (const std::string& name : folder.list()) {
    std::optional<Offer> offer;
    if (name.ends_with(offer_suffix))
      attempt([&] { offer = parse_as<Offer>(folder.read_file(name)); });
    if (offer && is_valid(*offer)) all.push_back(std::move(*offer));
  }
  std::ranges::sort(all, is_newer);
  return all;
}

OpenFile KeptVersions::open_manifest(const std::string& content_hash) const {
  return state_.open(kept_folder, O_DIRECTORY)
      .open(to_hex(content_hash) + manifest_suffix, O_RDONLY);
}

std::shared_ptr<const Manifest> KeptVersions::load(const Offer& version) const {
  return std::make_shared<Manifest>(
      version, state_.open(kept_folder, O_DIRECTORY)
                   .read_file(to_hex(version.content_hash()) + manifest_suffix));
}

void KeptVersions::for_each_file(const Offer& version,
                                 const std::function<void(std::string_view)>& visit,
                                 const Names& skipped_tags) const {
  const OpenFile file = open_manifest(version.content_hash());
  WindowReader listing(file, 0);
  WindowReader hashes(file, version.listing_bytes());
  ListedEntry entry;
  std::uint64_t blocks_left = version.blocks();
  for (bool is_skipped = false; blocks_left != 0;) {
    const std::string_view text = listing.text(version.listing_bytes());
    const bool is_entry =
        !text.empty() && entry.ParseFromArray(text.data(), static_cast<int>(text.size()));
    const std::uint64_t blocks = (entry.size() + version.block_bytes() - 1) / version.block_bytes();
    if (!is_entry || blocks > blocks_left) throw_damaged_manifest(file);
    blocks_left -= blocks;
    if (entry.depth() == 0) is_skipped = skipped_tags.contains(tag_of(entry.name()));
    if (blocks == 0) continue;
    const std::string_view own = hashes.take(blocks * sizeof(Sha256));
    if (!is_skipped) visit(own);
  }
}

std::optional<OpenFile> KeptVersions::open_files() const {
  if (!state_.find(kept_folder)) return std::nullopt;
  return state_.open(kept_folder, O_DIRECTORY).ensure_directory(kept_files_folder);
}

std::string KeptVersions::file_name(const Manifest& manifest, std::size_t entry) {
  return to_hex(manifest.file_hash(entry));
}

void KeptVersions::add_files(const Manifest& manifest, const Copy& copy, bool sync) {
  may_have_orphans_ = true;
  const OpenFile files = state_.ensure_directory(kept_folder).ensure_directory(kept_files_folder);
  const std::vector<Entry>& entries = manifest.listing().entries;
  for (std::size_t i = 0; i < entries.size(); ++i) {
    if (entries[i].size == 0) continue;
    const std::string name = file_name(manifest, i);
    if (const auto stored = files.find(name);
        stored && std::cmp_equal(stored->st_size, entries[i].size))
      continue;
    OpenFile file = files.open(unfinished_name, O_RDWR | O_CREAT | O_TRUNC);
    if (!copy(i, file)) continue;
    if (sync) file.sync();
    file.close();
    if (!files.rename(unfinished_name, files, name)) throw_errno("write to", files.path());
  }
  if (sync) files.sync();
}

void KeptVersions::add_version(const Offer& offer, const Manifest& manifest) {
  for (const std::string& name : manifest.listing().names()) gone_.erase(tag_of(name));
  const OpenFile folder = state_.ensure_directory(kept_folder);
  const std::string name = to_hex(offer.content_hash());
  folder.replace_file(name + manifest_suffix, manifest.bytes(), true);
  folder.replace_file(name + offer_suffix, offer.SerializeAsString(), true);
}

void KeptVersions::add_name_tags() {
  for (Offer& version : list()) {
    if (!version.name_tags().empty()) continue;
    attempt([&] {
      const auto manifest = load(version);
      set_name_tags(version, manifest->listing().names());
      if (!version.name_tags().empty()) add_version(version, *manifest);
    });
  }
}

void KeptVersions::trim(const std::function<std::size_t(const std::string&)>& limit) {
  const auto files = open_files();
  if (!files) return;
  const OpenFile folder = state_.open(kept_folder, O_DIRECTORY);
  const Names succeeded =
      state_.find(succeeded_folder) ? state_.open(succeeded_folder, O_DIRECTORY).list() : Names();
  const auto has_succeeded = [&](const Offer& version) {
    return succeeded.contains(to_hex(version.content_hash()));
  };
  const std::vector<Offer> versions = list();
  const Names wanted = versions_to_keep(versions, limit, has_succeeded);
  std::vector<Offer> remaining;
  for (const Offer& version : versions) {
    if (wanted.contains(version.content_hash())) {
      remaining.push_back(version);
      continue;
    }
    may_have_orphans_ = true;
    for (const char* suffix : {offer_suffix, manifest_suffix})
      folder.remove(to_hex(version.content_hash()) + suffix);
    if (has_succeeded(version))
      state_.open(succeeded_folder, O_DIRECTORY).remove(to_hex(version.content_hash()));
  }
  if (!may_have_orphans_) return;
  remove_orphans(*files, remaining);
  may_have_orphans_ = false;
}

// Files are compared by the first 64 bits of their names, so a collision could only spare one.
void KeptVersions::remove_orphans(const OpenFile& files, const std::vector<Offer>& versions) const {
  std::vector<std::uint64_t> used;  // sorted
  for (const Offer& version : versions) {
    const auto known = std::ssize(used);
    for_each_file(
        version,
        [&](std::string_view hashes) {
          used.push_back(queue::ByteReader(view_of(sha256(hashes))).u64());
        },
        gone_);
    std::sort(used.begin() + known, used.end());
    std::inplace_merge(used.begin(), used.begin() + known, used.end());
    used.erase(std::unique(used.begin(), used.end()), used.end());
  }
  files.for_each_name([&](std::string_view name) {
    const std::string_view digits = name.substr(0, 2 * sizeof(std::uint64_t));
    std::uint64_t key = 0;
    std::from_chars(digits.data(), digits.data() + digits.size(), key, 16);
    if (!std::ranges::binary_search(used, key)) files.remove(std::string(name));
  });
}

bool StoredBlocks::read(std::uint64_t block, std::string& data) {
  const Extent extent = manifest_.listing().extent(block);
  const auto has_it = [&](const OpenFile& file) {
    return !attempt([&] { file.read(extent.offset, extent.size, data); }) &&
           manifest_.matches(block, data);
  };
  if (kept_files_) {
    const std::string name = KeptVersions::file_name(manifest_, extent.entry);
    if (std::exchange(kept_entry_, extent.entry) != extent.entry)
      kept_ = kept_files_->find(name) ? kept_files_->open(name, O_RDONLY) : OpenFile();
    if (kept_.fd() >= 0 && has_it(kept_)) return true;
    // The next version with this file then stores it again.
    if (kept_.fd() >= 0) ::unlinkat(kept_files_->fd(), name.c_str(), 0);
  }
  if (extent.entry == missing_entry_) return false;
  const OpenFile* file = nullptr;
  if (attempt([&] { file = &tree_.file(extent.entry, O_RDONLY); })) missing_entry_ = extent.entry;
  return file != nullptr && has_it(*file);
}

}  // namespace canopy::files
