// Moves entries from an old tree into the installed one, while programs use both. It only renames,
// and never overwrites or deletes anything but a placeholder, so it can be killed at any point.
// Paths start with the installed top-level name. Functions throw FileError.
#pragma once

#include "files/host/placeholders.hpp"
#include "files/host/workspace.hpp"

namespace canopy::files {

// Moving a directory, or anything in it, needs the right to write to it.
class Writable {
 public:
  explicit Writable(OpenFile directory);
  ~Writable();
  Writable(const Writable&) = delete;
  Writable& operator=(const Writable&) = delete;

  const OpenFile& get() const noexcept { return directory_; }

 private:
  const OpenFile directory_;
  const mode_t mode_;
};

// Opens the parent of `path` below `to`. Missing directories below the top are created like those
// of `tree` in `root`. Returns nothing if something else is in the way.
std::optional<OpenFile> mirror_parent(const OpenFile& root, const std::string& tree,
                                      const OpenFile& to, const std::filesystem::path& path);

class EntryMover {
 public:
  // Entries whose place is taken stay in the old tree, and are added to `conflicts`. Those that are
  // already there are left alone.
  EntryMover(Workspace& workspace, std::string tree, Names& conflicts);

  // Two directories are merged. Move a database's journals before the database.
  void move(const std::filesystem::path& path, bool has_placeholder);
  // Call it after the last move().
  void finish() { clear_held(); }
  // Turns the blockers that new files have left in old trees into links.
  static void make_awaited_links(Workspace& workspace);
  // Replaces a placeholder with a link, or removes it if the target is empty.
  void replace_placeholder(const OpenFile& parent, const std::string& name,
                           const std::string& target);

 private:
  static bool take_place(const OpenFile& from, const std::string& name, const OpenFile& to,
                         const std::string& new_name);
  bool follow_placeholder(const OpenFile& from, const std::filesystem::path& path);
  bool merge(const OpenFile& from, const OpenFile& to, const std::filesystem::path& path);
  void leave_link(const OpenFile& from, const std::filesystem::path& path);
  void clear_held();

  Workspace& workspace_;
  const OpenFile root_;
  const std::string tree_;
  Names& conflicts_;
  std::optional<std::multimap<std::string, std::filesystem::path>> placeholders_;
};

}  // namespace canopy::files
