// The tree of names in a transfer. A parsed listing is safe to create below a directory: each name
// is one path component, each parent is a directory of the listing, and no link climbs out
// unless the options say so.
#pragma once

#include <ctime>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "overlay/wire/file_messages.hpp"

namespace canopy::files {

// A receiver keeps its own files under this name, which no transfer may contain.
inline constexpr const char* state_folder = ".canopy-files";
// The same holds for the hidden names of the trees that it has replaced.
inline constexpr const char* old_tree_prefix = ".canopy-files-old-";
inline bool is_reserved(std::string_view name) {
  return name == state_folder || name.starts_with(old_tree_prefix);
}
inline constexpr std::size_t entries_max = 2'000'000;
inline constexpr std::size_t depth_max = 128;

using Names = std::set<std::string>;
bool overlap(const Names& some, const Names& others);

// The catalog knows a top-level name by its tag. Offer::names_hash of a single name starts with it.
inline constexpr std::size_t name_tag_bytes = 8;
std::string tag_of(std::string_view text);

// How the sender wants its tree installed.
struct TreeOptions {
  bool replace = false;
  bool unsafe_links = false;
  bool times = false;
  bool sparse = false;
  std::vector<std::string> excluded = {};  // what `replace` leaves alone
};

// Whether a link with this target, `depth` directories below the destination, cannot lead outside.
bool stays_inside(std::string_view target, std::size_t depth);

// A receiver holds two of these for each file during a transfer, so the fields are narrow.
struct Entry {
  static constexpr std::size_t top = UINT32_MAX;

  std::string name;
  std::uint64_t size = 0;
  std::timespec modified = {};
  std::uint64_t sent_order = 0;  // as in ListedEntry
  std::uint32_t parent = top;
  std::uint32_t end = 0;  // the index after its subtree
  std::uint32_t first_block = 0;
  std::uint32_t end_block = 0;
  ListedEntry::Kind kind = ListedEntry::REGULAR;
  std::uint16_t mode = 0;
  bool has_time = false;
  bool unchecked = false;

  bool is_file() const noexcept { return kind == ListedEntry::REGULAR; }
  bool is_directory() const noexcept { return kind == ListedEntry::DIRECTORY; }
  bool is_link() const noexcept { return kind == ListedEntry::LINK; }
};

struct Extent {
  std::size_t entry = 0;
  std::uint64_t offset = 0;
  std::size_t size = 0;
};

// A name's latest replacement, in a listing that only adds to it.
struct Replacement {
  std::uint64_t order = 0;
  std::vector<std::string> excluded = {};
};

struct Listing {
  // Throws FileError. `block_size` must not be 0.
  static Listing parse(std::string_view encoded, std::size_t block_size);
  static void append(std::string& encoded, const ListedEntry& entry);
  // The start of an encoded listing. It is empty for the default options.
  static std::string encode(const TreeOptions& options);

  std::string path(std::size_t index) const;
  // Empty unless the entry is a link.
  std::string target(std::size_t index) const;
  // Of a directory, or of Entry::top.
  std::vector<std::size_t> children(std::size_t parent) const;
  Names names() const;
  const Entry& top_of(std::size_t index) const;
  std::string names_hash() const;
  // Blocks are numbered through all files, and none spans two.
  Extent extent(std::uint64_t block) const;
  bool is_inherited(std::uint64_t block) const {
    return entries[extent(block).entry].sent_order != 0;
  }

  TreeOptions options;
  std::vector<Entry> entries;
  std::map<std::size_t, std::string> targets;       // of the links, by entry
  std::map<std::string, Replacement> replacements;  // by top-level name
  std::size_t block_bytes = 0;
  std::uint64_t files = 0;
  std::uint64_t bytes = 0;
  std::uint64_t blocks = 0;
};

}  // namespace canopy::files
