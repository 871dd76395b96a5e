// What must hold for every listing that the parser accepts. The fuzz target uses it too.
#pragma once

#include <filesystem>

#include "files/listing.hpp"

namespace canopy::files {

inline bool is_safe(const Listing& listing) {
  const std::filesystem::path root = "/into";
  Names paths;
  std::uint64_t blocks = 0;
  for (std::size_t i = 0; i < listing.entries.size(); ++i) {
    const Entry& entry = listing.entries[i];
    const std::string path = root / listing.path(i);
    const auto normal = std::filesystem::path(path).lexically_normal();
    if (!path.starts_with("/into/") || normal.string() != path || path.ends_with('/') ||
        path.find('\0') != std::string::npos || !paths.insert(path).second || entry.mode > 0777)
      return false;
    if (entry.parent != Entry::top && !listing.entries.at(entry.parent).is_directory())
      return false;
    const std::string target = (normal.parent_path() / listing.target(i) / "x").lexically_normal();
    if (entry.is_link() && !listing.options.unsafe_links && !target.starts_with("/into/"))
      return false;
    if (std::exchange(blocks, entry.end_block) != entry.first_block) return false;
    if (entry.size == 0) continue;
    const Extent last = listing.extent(entry.end_block - 1);
    if (last.entry != i || last.offset + last.size != entry.size) return false;
  }
  return blocks == listing.blocks;
}

}  // namespace canopy::files
