// A receiver's private folder, DIR/.canopy-files/GROUP_HASH. ../README.md lists what it holds.
//
// A stem is the hexadecimal Offer::names_hash, which the versions of one thing share. Const
// functions are thread-safe, and the others are for the thread of Env::offload.
#pragma once

#include <atomic>
#include <filesystem>
#include <shared_mutex>

#include "overlay/files/host/kept_versions.hpp"

namespace canopy::files {

inline constexpr const char* receipt_suffix = ".receipt";
inline constexpr const char* draft_suffix = ".draft";    // of a receipt, during the installation
inline constexpr const char* repair_suffix = ".repair";  // the same during a repair
inline constexpr const char* partial_suffix = ".partial";

class Workspace {
 public:
  // The right to write a stem's partial files. Writers hold the lock shared.
  struct Claim {
    std::shared_mutex writers;
    std::atomic<bool> revoked = false;
  };

  // Creates and locks the folder. Throws FileError.
  Workspace(std::filesystem::path directory, std::string group_folder,
            const ReceiveFilesOptions& options);

  OpenFile open_root() const;
  const OpenFile& state() const noexcept { return state_; }
  // False if somebody has deleted the folder.
  bool is_in_place() const;
  // Locks do not reach across all shared file systems. The receiver that has started last wins.
  void confirm_sole_use() const;
  // The stems of its files with this suffix.
  Names stems_with(std::string_view suffix) const;

  // Waits for the writers of the earlier claim, and revokes it.
  std::shared_ptr<Claim> claim(const std::string& stem);
  // Returns the directory for the partial files that belong on a mount. `path` is that of the
  // mount, below the destination.
  OpenFile open_graft(const std::string& stem, const OpenFile& mount, const std::string& path);
  std::string graft_name(const std::string& stem) const;
  void remove_partial(const std::string& stem);
  // Removes the partial files of these stems, unless they are claimed.
  void remove_unclaimed(const Names& stems);

  // Moves the partial tree to where it stays once it has changed places with the installed one.
  // Returns its new name in retired().
  std::string retire_partial(const std::string& stem, std::uint64_t order);
  OpenFile retired() const { return state_.ensure_directory("retired"); }
  // Removes the replaced trees of versions that are not kept. Unless `at_once`, the latest one
  // stays for a minute, so that its readers can finish. A tree's late entries are saved after that
  // minute, and before it is removed.
  void remove_retired(bool at_once);
  // What remove_retired() has had to report since the last call.
  std::vector<std::string> take_warnings() { return std::exchange(warnings_, {}); }

  // Returns a new folder for what a repair replaces. Only the latest ten stay.
  OpenFile make_aside_folder();

  const std::filesystem::path into;
  const std::string folder;
  const bool sets_modes;
  const std::uint64_t keep;

 private:
  void save_from_retired(const std::string& name, bool is_kept);

  OpenFile state_;
  std::string token_;
  std::map<std::string, std::weak_ptr<Claim>> claims_;
  Names searched_;  // retired trees that have been searched for late entries
  Names unsaved_;   // those whose late entries could not be saved
  std::vector<std::string> warnings_;

 public:
  KeptVersions kept{state_};
};

// Sixteen hexadecimal digits.
std::string random_token();

}  // namespace canopy::files
