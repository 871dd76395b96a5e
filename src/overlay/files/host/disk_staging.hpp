// Builds a transfer's tree in the receiver's private folder, and renames it into place.
//
// It keeps no journal: after a crash, hashing the partial files shows which blocks they have.
// Installed files are only read and replaced, never written, and identical ones are left alone.
#pragma once

#include <filesystem>

#include "overlay/files/host/posix_file.hpp"
#include "overlay/files/storage.hpp"

namespace canopy::files {

inline constexpr const char* receipt_suffix = ".receipt";
inline constexpr const char* draft_suffix = ".draft";  // of a receipt, during the installation

class DiskStaging final : public Staging {
 public:
  // `into` is a canonical path, and `state` the group's private folder in it.
  DiskStaging(std::filesystem::path into, OpenFile state, std::shared_ptr<const Manifest> manifest,
              Names skipped);

  void prepare() override;
  bool check(std::uint64_t& checked, const std::function<void(std::uint64_t)>& found) override;
  void write(std::uint64_t block, std::string_view data) override;
  void write_back() const override;
  void install(const Receipt& receipt) override;
  void discard() override;

 private:
  struct Plan {
    bool skipped = false;
    bool exists = false;   // the destination has an entry of this name and kind
    bool kept = false;     // that file is identical, as far as it has been compared
    bool staged = false;   // a partial file exists
    bool resumed = false;  // and is from an earlier attempt
    std::uint64_t stamp = 0;
  };

  void examine_destination(std::size_t index);
  void check_link(std::size_t index) const;
  std::uint64_t adopt_partial_files(std::size_t directory);
  const OpenFile& staged_file(std::size_t index);
  bool recover(std::uint64_t block, const Extent& extent);
  void finish_entry(std::size_t index, bool sync);
  void move_children(std::size_t directory);
  bool syncs_singly() const;

  const std::filesystem::path into_;
  const OpenFile state_;
  const std::shared_ptr<const Manifest> manifest_;
  const Listing& listing_;
  const Names skipped_;
  const std::string stem_;  // of its names in the private folder
  EntryTree installed_;
  std::optional<EntryTree> partial_;
  std::vector<Plan> plans_;     // by entry
  std::uint64_t compared_ = 0;  // the next block to compare in a kept file
  std::size_t unflushed_bytes_ = 0;
};

}  // namespace canopy::files
