// Finds a transfer's blocks elsewhere on the receiver's disk than at their own place. Thread-safe.
#pragma once

#include <mutex>

#include "files/host/workspace.hpp"
#include "files/storage.hpp"

namespace canopy::files {

// Looks a block's hash up in the manifests of the installed and the kept versions. That finds
// renamed and copied files, and all of a version that is activated again.
class BlockIndex {
 public:
  using Readers = std::map<std::size_t, StoredBlocks>;  // of one thread

  // The references must outlive this object.
  BlockIndex(const Workspace& workspace, const StagingRequest& request)
      : workspace_(workspace), request_(request) {}

  bool find(std::uint64_t block, std::string& data, Readers& readers);

 private:
  struct Place {
    std::uint64_t key;     // the start of the hash
    std::uint32_t source;  // an installed version, or a kept file
    std::uint32_t block;   // in that
  };
  struct KeptFile {
    Sha256 hash;
    std::uint32_t block_bytes;
  };

  void build();
  void add(std::shared_ptr<const Manifest> version);
  void add_kept(const Offer& version, std::set<Sha256>& indexed);
  bool find_installed(std::uint64_t block, std::string& data, Readers& readers) const;
  bool find_kept(std::uint64_t block, std::string& data) const;

  const Workspace& workspace_;
  const StagingRequest& request_;
  std::once_flag built_;
  std::vector<std::shared_ptr<const Manifest>> versions_;
  std::vector<Place> places_;  // sorted by key
  std::optional<OpenFile> kept_folder_;
  std::vector<KeptFile> kept_files_;  // of several blocks; the others are found by their names
  std::vector<Place> kept_places_;    // sorted by key
  std::size_t weight_ = 0;
  std::vector<std::string> interrupted_;  // retired trees that may be this very version
};

// Follows insertions and deletions in one installed file, by the manifest's hints. It searches ever
// more rarely and widely while blocks are missing, so a file with new contents costs little.
class ShiftSearch {
 public:
  explicit ShiftSearch(std::uint64_t file_bytes) : budget_(2 * file_bytes) {}

  void note_hit();
  // Tries the distance at which the latest block was found.
  bool try_shift(const Manifest& manifest, std::uint64_t block, const OpenFile& file,
                 std::string& data);
  // Counts the block as missing, and may search for it.
  bool search(const Manifest& manifest, std::uint64_t block, const OpenFile& file,
              std::string& data);

 private:
  std::mutex mutex_;
  std::int64_t shift_ = 0;
  std::uint64_t missed_ = 0;
  std::uint64_t search_at_ = 2;  // a single changed block is not worth a search
  std::uint64_t budget_;         // in bytes, for searches that find nothing
};

}  // namespace canopy::files
