// The tree of names in a transfer. A parsed listing is safe to create below a directory: each name
// is one path component, each parent is a directory of the listing, and no link climbs out.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "overlay/wire/file_messages.hpp"

namespace canopy::files {

// A receiver keeps its own files under this name, which no transfer may contain.
inline constexpr const char* state_folder = ".canopy-files";
inline constexpr std::size_t entries_max = 2'000'000;
inline constexpr std::size_t depth_max = 128;

using Names = std::set<std::string>;
bool overlap(const Names& some, const Names& others);

struct Entry {
  static constexpr std::size_t top = SIZE_MAX;

  std::string name;
  std::string target;  // of a link
  ListedEntry::Kind kind = ListedEntry::REGULAR;
  std::uint32_t mode = 0;
  std::uint64_t size = 0;
  std::size_t parent = top;
  std::size_t end = 0;  // the index after its subtree
  std::uint64_t first_block = 0;
  std::uint64_t end_block = 0;

  bool is_file() const noexcept { return kind == ListedEntry::REGULAR; }
  bool is_directory() const noexcept { return kind == ListedEntry::DIRECTORY; }
};

struct Extent {
  std::size_t entry = 0;
  std::uint64_t offset = 0;
  std::size_t size = 0;
};

struct Listing {
  // Throws FileError. `block_size` must not be 0.
  static Listing parse(std::string_view encoded, std::size_t block_size);
  static void append(std::string& encoded, const ListedEntry& entry);

  std::string path(std::size_t index) const;
  // Of a directory, or of Entry::top.
  std::vector<std::size_t> children(std::size_t parent) const;
  Names names() const;
  std::string names_hash() const;
  // Blocks are numbered through all files, and none spans two.
  Extent extent(std::uint64_t block) const;

  std::vector<Entry> entries;
  std::size_t block_bytes = 0;
  std::uint64_t files = 0;
  std::uint64_t bytes = 0;
  std::uint64_t blocks = 0;
};

}  // namespace canopy::files
