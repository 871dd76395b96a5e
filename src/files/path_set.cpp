#include "files/path_set.hpp"

#include <filesystem>

#include "base/mix.hpp"

namespace canopy::files {

PathHash extend_hash(PathHash parent, std::string_view bytes) {
  PathHash hash = mix64(mix64(parent) + bytes.size());
  for (std::size_t at = 0; at < bytes.size(); at += 8) {
    std::uint64_t word = 0;
    for (const char byte : bytes.substr(at, 8)) word = word << 8 | static_cast<std::uint8_t>(byte);
    hash = mix64(hash ^ word);
  }
  return hash;
}

PathHash hash_of_path(const std::string& path) {
  PathHash hash = 0;
  for (const auto& part : std::filesystem::path(path)) hash = extend_hash(hash, part.native());
  return hash;
}

PathHash extend_hash(PathHash path, std::uint64_t size, std::uint32_t mode,
                     const std::timespec* modified) {
  // A receiver makes every file readable for itself.
  const PathHash hash = mix64(mix64(path + size) + (mode | 0400));
  if (modified == nullptr) return hash;
  return mix64(mix64(hash + static_cast<std::uint64_t>(modified->tv_sec)) +
               static_cast<std::uint64_t>(modified->tv_nsec));
}

void PathSet::add_tree(const Listing& listing, const std::string& name, const AddDetails& details,
                       const Omits& omits) {
  for (const std::size_t top : listing.children(Entry::top))
    if (name.empty() || listing.entries[top].name == name)
      add_entry(listing, top, 0, details, omits);
  std::ranges::sort(values_);
}

void PathSet::add_entry(const Listing& listing, std::size_t index, PathHash parent,
                        const AddDetails& details, const Omits& omits) {
  const Entry& entry = listing.entries[index];
  if (omits ? omits(index) : entry.unchecked) return;
  const PathHash path = extend_hash(parent, entry.name);
  add(path, entry.is_directory() ? Fact::directory : Fact::other);
  if (entry.is_link()) add(extend_hash(path, listing.target(index)), Fact::detail);
  if (entry.is_file() && details) details(*this, index, path);
  if (entry.end > index + 1) add(path, Fact::has_entries);
  for (std::size_t child = index + 1; child < entry.end; child = listing.entries[child].end)
    add_entry(listing, child, path, details, omits);
}

}  // namespace canopy::files
