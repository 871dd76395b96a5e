// Takes the entries of `--exclude` from the installed tree into the one that replaces it, while the
// application goes on creating, renaming and deleting them.
//
// Before the swap, the new tree gets a twin of each: a hard link, or a directory of twins. No crash
// can then lose one. After the swap, what has changed since is applied to the new tree, and the
// original directories take the place of their twins. late_entries.hpp handles later changes.
// A directory that was not sent stays if there is an excluded entry below it.
#pragma once

#include "overlay/files/host/staged_tree.hpp"

namespace canopy::files {

class ExcludedEntries {
 public:
  // For one top-level entry of the tree, which must outlive this object.
  ExcludedEntries(const StagedTree& tree, std::size_t top) : tree_(tree), top_(top) {}

  const std::vector<std::string>& patterns() const {
    return tree_.request.replaced.at(tree_.listing.path(top_));
  }
  // Throws if this process may not move the entry to another directory.
  static void check_movable(const OpenFile& directory, const std::string& name);
  // Before the swap. A further call only brings the twins up to date.
  void make_twins(bool sync);
  // Adds the entries that have twins, and their directories.
  void describe(CarriedEntries& record) const;
  // After the swap. What cannot be carried over is moved aside, with a warning.
  void carry_over(std::vector<std::string>& warnings);

 private:
  struct Twin;
  using Twins = std::map<std::string, Twin>;
  struct Twin {
    ino_t original = 0;
    ino_t twin = 0;
    Twins children;
  };

  struct Directory {
    std::optional<std::size_t> listed;  // its entry, if it was sent
    Twins twins;
  };

  Names names_in(const OpenFile& directory, const std::string& path) const;
  void make_twins_below(const OpenFile& parent, const std::filesystem::path& path,
                        std::optional<std::size_t> listed, bool sync);
  static void update_twins(const OpenFile& from, Names names, const OpenFile& to, Twins& twins,
                           bool sync);
  static void describe_twins(const std::string& directory, const Twins& twins,
                             CarriedEntries& record);
  void apply_changes(const OpenFile& stale, Names names, const OpenFile& live, const Twins& twins,
                     bool is_twin);
  void apply_change(const OpenFile& stale, const std::string& name, const OpenFile& live,
                    const Twin& known, bool is_twin);
  void move_aside(const OpenFile& stale, const std::string& name, const OpenFile& live);

  const StagedTree& tree_;
  std::size_t top_;
  std::map<std::string, Directory> directories_;  // those that are not excluded, by path
  OpenFile aside_;
  std::vector<std::string> warnings_;
};

}  // namespace canopy::files
