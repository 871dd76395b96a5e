#include "files/host/sent_files.hpp"

#include <algorithm>
#include <bit>
#include <cstring>

#include <fcntl.h>

#include "base/codec/bytes.hpp"
#include "base/mix.hpp"
#include "base/text.hpp"
#include "files/history.hpp"
#include "files/host/workspace.hpp"

namespace canopy::files {
namespace {

// Each file in it is a sequence of records, and each record is its six fields of eight bytes.
static_assert(std::endian::native == std::endian::little);
constexpr const char* sent_folder = "sent";

std::uint64_t contents_of(const Manifest& manifest, const Entry& file) {
  std::uint64_t contents = 0;
  for (std::uint64_t block = file.first_block; block < file.end_block; ++block)
    contents = mix64(contents + block_key(manifest.hash(block)));
  return contents;
}

std::uint64_t contents_of(const OpenFile& file, const struct stat& status, std::size_t block_bytes,
                          const SentFiles::KnownKey& known) {
  const auto file_bytes = static_cast<std::uint64_t>(status.st_size);
  std::uint64_t contents = 0;
  std::string data;
  for (std::uint64_t offset = 0; offset < file_bytes; offset += block_bytes) {
    const std::size_t size = std::min(block_bytes, file_bytes - offset);
    std::uint64_t key = known ? known(status, offset, size) : 0;
    if (key == 0) {
      file.read(offset, size, data);
      key = block_key(sha256(data));
    }
    contents = mix64(contents + key);
  }
  return contents;
}

}  // namespace

PathHash extend_hash(PathHash parent, std::string_view name) {
  PathHash hash = mix64(mix64(parent) + name.size());
  for (std::size_t at = 0; at < name.size(); at += 8) {
    std::uint64_t word = 0;
    for (const char byte : name.substr(at, 8)) word = word << 8 | static_cast<std::uint8_t>(byte);
    hash = mix64(hash ^ word);
  }
  return hash;
}

PathHash hash_of_entry(const Listing& listing, std::size_t index) {
  if (index == Entry::top) return 0;
  const Entry& entry = listing.entries[index];
  return extend_hash(hash_of_entry(listing, entry.parent), entry.name);
}

std::uint64_t block_key(const Sha256& hash) { return queue::ByteReader(view_of(hash)).u64(); }

SentFiles SentFiles::load(const Workspace& workspace, const std::string& name) {
  const auto folder = workspace.state().open_below(sent_folder);
  const std::string file = to_hex(tag_of(name));
  SentFiles sent;
  if (!folder || !folder->find(file)) return sent;
  const std::string bytes = folder->read_file(file);
  const std::size_t count = bytes.size() / sizeof(Record);
  sent.records_.reserve(count + count / 8);
  sent.records_.resize(count);
  if (count != 0) std::memcpy(sent.records_.data(), bytes.data(), count * sizeof(Record));
  sent.sort_from(0);
  return sent;
}

SentFiles SentFiles::of_kept_versions(const Workspace& workspace, const std::string& name) {
  SentFiles sent;
  for (const Offer& version : workspace.kept.list())
    if (has_tag(version, tag_of(name)))
      attempt([&] { sent.add(*workspace.kept.load(version), name); });
  return sent;
}

void SentFiles::forget(const Workspace& workspace, const std::string& name) {
  if (const auto folder = workspace.state().open_below(sent_folder))
    folder->remove(to_hex(tag_of(name)));
}

void SentFiles::store(const Workspace& workspace, const std::string& name, bool sync) const {
  const std::string_view bytes(reinterpret_cast<const char*>(records_.data()),
                               records_.size() * sizeof(Record));
  workspace.state().ensure_directory(sent_folder).replace_file(to_hex(tag_of(name)), bytes, sync);
}

void SentFiles::add(const Manifest& manifest, const std::string& name,
                    const std::function<bool(std::size_t)>& omits) {
  const Listing& listing = manifest.listing();
  const std::vector<Entry>& entries = listing.entries;
  std::size_t top = 0;
  while (top < entries.size() && entries[top].name != name) top = entries[top].end;
  if (top == entries.size()) return;
  SentFiles added;
  added.records_.reserve(entries[top].end - top);
  std::vector<PathHash> paths;  // by entry, from the top
  for (std::size_t i = top; i < entries[top].end; ++i) {
    const Entry& entry = entries[i];
    const PathHash parent = i == top ? 0 : paths[entry.parent - top];
    const PathHash path = paths.emplace_back(extend_hash(parent, entry.name));
    if (omits && omits(i)) continue;
    if (entry.is_directory())
      added.records_.push_back({path, parent});
    else if (entry.is_link())
      added.records_.push_back({path, parent, link_kind, 0, extend_hash(0, listing.target(i))});
    else
      added.records_.push_back(
          {path, parent, listing.block_bytes, entry.size, contents_of(manifest, entry)});
  }
  std::ranges::sort(added.records_, {}, &Record::path);
  empty() ? records_.swap(added.records_) : add(added);
}

void SentFiles::add(const SentFiles& other) {
  std::vector<Record> fresh;
  std::ranges::set_difference(other.records_, records_, std::back_inserter(fresh));
  const std::size_t first = records_.size();
  records_.insert(records_.end(), fresh.begin(), fresh.end());
  sort_from(first);
}

void SentFiles::add_paths(const SentFiles& other, const std::vector<PathHash>& paths) {
  const std::size_t first = records_.size();
  for (const PathHash path : paths)
    records_.insert(records_.end(),
                    std::ranges::lower_bound(other.records_, path, {}, &Record::path),
                    std::ranges::upper_bound(other.records_, path, {}, &Record::path));
  sort_from(first);
}

// Paths of withdrawn trees collect here for as long as the name exists, so they are limited.
void SentFiles::add_other_paths(const SentFiles& other, const std::set<PathHash>& roots) {
  SentFiles rest;
  std::ranges::set_difference(other.records_, records_, std::back_inserter(rest.records_));
  std::erase_if(rest.records_, [&](const Record& record) {
    return std::ranges::binary_search(records_, record.path, {}, &Record::path) ||
           !other.is_below(record.path, roots);
  });
  rest.records_.resize(std::min(rest.records_.size(), entries_max));
  add(rest);
}

bool SentFiles::is_below(PathHash path, const std::set<PathHash>& roots) const {
  for (std::size_t depth = 0; depth < depth_max && !roots.contains(path); ++depth) {
    const auto found = std::ranges::lower_bound(records_, path, {}, &Record::path);
    if (found == records_.end() || found->path != path) return false;
    path = found->parent;
  }
  return roots.contains(path);
}

void SentFiles::sort_from(std::size_t first) {
  const auto added = records_.begin() + static_cast<std::ptrdiff_t>(first);
  if (!std::is_sorted(added, records_.end())) std::sort(added, records_.end());
  std::inplace_merge(records_.begin(), added, records_.end());
  records_.erase(std::unique(records_.begin(), records_.end()), records_.end());
}

bool SentFiles::has(PathHash path, bool is_directory) const {
  const auto first = std::ranges::lower_bound(records_, path, {}, &Record::path);
  const auto end = std::ranges::upper_bound(records_, path, {}, &Record::path);
  return std::any_of(first, end, [=](const Record& record) {
    return (record.block_bytes == directory_kind) == is_directory;
  });
}

bool SentFiles::is_unchanged(const OpenFile& directory, const std::string& name, PathHash path,
                             const KnownKey& known) {
  const auto first = std::ranges::lower_bound(records_, path, {}, &Record::path);
  const auto end = std::ranges::upper_bound(records_, path, {}, &Record::path);
  if (first == end) return false;
  const auto status = directory.find(name);
  if (!status) return true;  // there is nothing to lose
  const auto was_read = [&](const Record& record) { return record.stamp == stamp_of(*status); };
  const auto matches = [&](Record& record) {
    if (record.block_bytes == link_kind)
      return record.contents == extend_hash(0, directory.link_target(name));
    if (record.block_bytes == directory_kind || !S_ISREG(status->st_mode) ||
        std::cmp_not_equal(status->st_size, record.size))
      return false;
    attempt([&] {
      const OpenFile file = directory.open(name, O_RDONLY);
      if (contents_of(file, *status, record.block_bytes, known) == record.contents)
        record.stamp = stamp_of(*status);
    });
    return was_read(record);
  };
  return std::any_of(first, end, was_read) || std::any_of(first, end, matches);
}

}  // namespace canopy::files
