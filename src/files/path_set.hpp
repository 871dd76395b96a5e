// Facts about the paths of a tree, as 64-bit hashes. A walk through a directory tests them without
// building a map of paths, and a dry run sends them to the receivers.
#pragma once

#include <algorithm>
#include <functional>

#include "files/listing.hpp"

namespace canopy::files {

using PathHash = std::uint64_t;

// Adds one name, or other bytes. The parent of a top-level name is 0.
PathHash extend_hash(PathHash parent, std::string_view bytes);
PathHash hash_of_path(const std::string& path);
// Of a file's attributes. `modified` is null if its time does not matter.
PathHash extend_hash(PathHash path, std::uint64_t size, std::uint32_t mode,
                     const std::timespec* modified);

class PathSet {
 public:
  enum class Fact : std::uint8_t {
    directory,
    other,        // a file or link
    has_entries,  // a directory that is not empty
    detail,       // of a link's hash with its target, or whatever the creator has added
  };
  using AddDetails = std::function<void(PathSet&, std::size_t file, PathHash)>;
  // Leaves out an entry and all below it. By default, these are the entries that a later send has
  // excluded, because they have become the host's own.
  using Omits = std::function<bool(std::size_t entry)>;

  PathSet() = default;
  explicit PathSet(std::vector<std::uint64_t> values) : values_(std::move(values)) {
    std::ranges::sort(values_);
  }

  // Adds the tree of one top-level name, or all trees if the name is empty.
  void add_tree(const Listing& listing, const std::string& name, const AddDetails& details = {},
                const Omits& omits = {});
  // Only within AddDetails.
  void add(PathHash path, Fact fact) { values_.push_back(value_of(path, fact)); }

  bool has(PathHash path, Fact fact) const {
    return std::ranges::binary_search(values_, value_of(path, fact));
  }
  const std::vector<std::uint64_t>& values() const noexcept { return values_; }

 private:
  static std::uint64_t value_of(PathHash path, Fact fact) {
    return path ^ static_cast<std::uint64_t>(fact);
  }
  void add_entry(const Listing& listing, std::size_t index, PathHash parent,
                 const AddDetails& details, const Omits& omits);

  std::vector<std::uint64_t> values_;  // sorted
};

}  // namespace canopy::files
