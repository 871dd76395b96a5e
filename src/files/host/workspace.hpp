// A receiver's private folder, DIR/.canopy-files/GROUP_HASH. ../README.md lists what it holds.
//
// A stem is the hexadecimal Offer::names_hash, which the versions of one thing share. Const
// functions are thread-safe, and the others are for the thread of Env::offload.
#pragma once

#include <atomic>
#include <filesystem>
#include <mutex>
#include <shared_mutex>

#include "files/host/kept_versions.hpp"
#include "files/host/sent_files.hpp"

namespace canopy::files {

inline constexpr const char* receipt_suffix = ".receipt";
inline constexpr const char* draft_suffix = ".draft";    // of a receipt, during the installation
inline constexpr const char* repair_suffix = ".repair";  // the same during a repair
inline constexpr const char* partial_suffix = ".partial";
inline constexpr const char* retired_folder = "retired";
inline constexpr const char* aside_folder = "replaced";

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

  // Only for an installation that version 0.4.0 has not finished.
  OpenFile retired() const { return state_.ensure_directory(retired_folder); }

  // The paths that have been found to differ from what was sent. They outlast the process, so that
  // a check of names and sizes knows which contents to read. Both functions are thread-safe.
  bool may_differ(const Listing& listing, std::size_t index) const;
  void set_differing(const std::vector<PathHash>& paths, bool differ) noexcept;

  void warn(std::string text) { warnings_.push_back(std::move(text)); }
  // For a problem that each sweep finds again. It remembers 10,000 keys.
  void warn_once(const std::string& key, std::string text);
  std::vector<std::string> take_warnings() { return std::exchange(warnings_, {}); }

  const std::filesystem::path into;
  const std::string folder;
  const bool sets_modes;
  const std::uint64_t keep;
  // For EntryMover, by old tree. Each sweep empties it.
  std::map<std::string, std::vector<std::filesystem::path>> awaiting_links;

 private:
  OpenFile state_;
  std::string token_;
  std::map<std::string, std::weak_ptr<Claim>> claims_;
  mutable std::mutex differing_mutex_;
  std::set<PathHash> differing_;
  Names warned_;
  std::vector<std::string> warnings_;

 public:
  KeptVersions kept{state_};
};

// Sixteen hexadecimal digits.
std::string random_token();
std::int64_t unix_time_ns();

}  // namespace canopy::files
