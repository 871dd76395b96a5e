// A transfer's tree in the receiver's private folder, beside the installed one that it will update.
//
// It keeps no journal: after a crash, hashing the partial files shows which blocks they have.
// Installed files are only read, linked and replaced, and identical ones are left alone. What
// belongs on a mount below the destination is staged on that mount.
#pragma once

#include <algorithm>
#include <mutex>

#include <unistd.h>

#include "files/host/sent_files.hpp"
#include "files/host/workspace.hpp"
#include "files/storage.hpp"

namespace canopy::files {

struct Survey;

class StagedTree {
 public:
  struct Plan {
    bool skipped = false;
    bool swapped = false;    // its top-level name is replaced, and not merged
    bool exists = false;     // the destination has a usable entry of this name and kind
    bool is_mount = false;   // that directory is on another mount than its parent
    bool identical = false;  // that file is, as far as it has been compared
    bool staged = false;     // a partial file exists
    bool resumed = false;    // and is from an earlier attempt
    bool deferred = false;   // its partial directory is created only if a file in it differs
    std::uint64_t stamp = 0;
  };

  StagedTree(std::shared_ptr<Workspace> owner, StagingRequest given);

  // Checks the destination and the free space, and creates the directories.
  void prepare();
  EntryTree open_installed() const { return {workspace->open_root(), listing}; }
  EntryTree open_partial() const { return {root_.reopen(), listing, &grafts_}; }
  // Creates a partial file. Calls for different entries may run side by side.
  const OpenFile& create_file(EntryTree& partial, std::size_t index);
  // Throws unless an identical file still is.
  void confirm_identical(EntryTree& installed, std::size_t index) const;
  // Gives the partial files their modes and times, and creates the links.
  void finish_files();
  // The same for the swapped or the merged directories, once nothing more is put into them.
  void finish_directories(bool swapped) const;
  // For a directory, whose other bits stay. Returns false if it fails.
  bool set_attributes(const OpenFile& directory, std::size_t index) const;
  // Whether each file is synced by itself. Otherwise sync_all() syncs whole file systems.
  bool syncs_singly() const noexcept { return syncs_singly_; }
  void sync_all() const;

  // Call it before the installed tree changes. Until record_installed(), both the old and the new
  // entries count as Canopy's, so it does not matter where an installation is interrupted.
  void record_incoming();
  void record_installed();
  // As SentFiles::KnownKey, for the installed file of an entry.
  std::uint64_t seen_key(std::size_t index, const struct stat& file, std::uint64_t offset,
                         std::size_t size) const;
  void note(const Survey& survey);

  const std::shared_ptr<Workspace> workspace;
  const StagingRequest request;
  const Listing& listing;
  const std::string stem;
  std::vector<Plan> plans;                // by entry
  std::vector<std::uint64_t> seen_keys;   // by block: that of the installed file's data there, or 0
  std::map<std::string, SentFiles> sent;  // by top-level name
  bool discards_changes = false;
  InstallOutcome outcome;

 private:
  void examine(EntryTree& installed, std::size_t directory);
  bool finds_alias(EntryTree& installed, std::size_t directory,
                   std::vector<std::size_t> children) const;
  void examine_entry(EntryTree& installed, std::size_t index);
  void check_link(std::size_t index) const;
  OpenFile make_directory(const OpenFile& parent, const std::string& name, bool is_left_over,
                          const OpenFile* counterpart, mode_t mode) const;
  void adopt(EntryTree& installed, EntryTree& partial, std::size_t directory, std::size_t mount);
  void create_deferred(EntryTree& partial, std::size_t directory);
  bool adopt_file(EntryTree& partial, std::size_t index, std::size_t mount);
  void check_space();
  SentFiles replaceable_entries(std::size_t top);
  void set_time(const OpenFile& parent, std::size_t index) const;

  const uid_t user_ = ::geteuid();
  std::mutex deferred_mutex_;  // guards Plan::deferred while files are created
  OpenFile root_;
  EntryTree::Grafts grafts_;
  std::map<std::size_t, std::uint64_t> needed_;  // bytes, by the entry of the mount
  bool syncs_singly_ = true;
  std::map<std::string, SentFiles> sent_afterwards_;
  std::set<PathHash> remaining_;  // below these, entries of earlier transfers stay on the disk
  std::vector<PathHash> overridden_;
};

// The receiver must be able to serve its files and to update its directories.
inline mode_t installed_mode(const Entry& entry) {
  return entry.mode | (entry.is_file() ? 0400 : 0700);
}

// `siblings` are entries of one directory, in the listing's order.
inline auto find_named(const Listing& listing, const std::vector<std::size_t>& siblings,
                       std::string_view name) {
  const auto name_of = [&](std::size_t i) -> std::string_view { return listing.entries[i].name; };
  const auto found = std::ranges::lower_bound(siblings, name, {}, name_of);
  return found != siblings.end() && name_of(*found) == name ? found : siblings.end();
}

// Whether a file of the right size can be read, and has the blocks of its entry.
bool has_contents(EntryTree& tree, const Manifest& manifest, std::size_t index);
[[noreturn]] void throw_changed_meanwhile(const Listing& listing, std::size_t index);

// Installs by renaming each changed entry (merging.cpp). It ends with swap_into_place() for the
// replaced names.
void merge_into_place(StagedTree& tree);

// Installs by swapping each replaced name (swapping.cpp). check_swappable() throws if that is
// impossible, and changes nothing.
void check_swappable(const StagedTree& tree);
void swap_into_place(StagedTree& tree);

}  // namespace canopy::files
