// Builds the trees of several names from the manifests of their versions. No I/O.
#pragma once

#include "files/commands/preparation.hpp"

namespace canopy::files {

// The value of Offer::tree_tags for a complete manifest.
std::string tree_tags_of(const Manifest& manifest);

class Trees {
 public:
  // Lays the names with these tags over what is there. The order 0 stands for the transfer that is
  // being sent, whose manifest needs only its listing.
  void add(const std::shared_ptr<const Manifest>& manifest, std::uint64_t order, const Names& tags);
  // Leaves the inherited entries that match to the hosts, and protects them from a later swap.
  void exclude(const std::vector<std::string>& patterns);
  // Prepares going back to these trees. Names that have ever been replaced are replaced as of
  // `order`, and what the installed trees exclude is left alone. Returns one such path, if any.
  std::string undo(const Trees& installed, std::uint64_t order);
  // Leaves only the top-level directories.
  void clear_directories();

  bool empty() const noexcept { return nodes_.empty(); }
  bool inherits() const;
  bool has_replacement() const noexcept { return !replacements_.empty(); }
  std::uint64_t files() const;

  // Both throw FileError if the trees do not fit one transfer. The manifest has the id of
  // `version`.
  std::shared_ptr<const Manifest> manifest(Offer version) const;
  // For trees to which `source` was added last, with the order 0.
  Content content(std::shared_ptr<Source> source) const;

 private:
  struct Node {
    ListedEntry listed;
    const Manifest* manifest = nullptr;
    std::size_t index = 0;
  };
  // By path, with null bytes for slashes, which gives the order of a listing.
  using Nodes = std::map<std::string, Node>;

  Nodes::iterator end_of_subtree(Nodes::iterator node);
  std::size_t block_bytes() const;
  std::string encode() const;

  Nodes nodes_;
  std::map<std::string, Replacement> replacements_;
  bool replaces_ = false;
  std::vector<std::shared_ptr<const Manifest>> manifests_;
  const Manifest* sent_ = nullptr;
};

}  // namespace canopy::files
