// The entries that Canopy has put below one top-level name, each with a hash of its contents.
//
// An entry on the disk is Canopy's only if it equals one of these. Any other is the host's own, and
// is neither changed nor removed. A record that is lost therefore errs on the safe side.
// For the thread of Env::offload. Functions throw FileError.
#pragma once

#include <tuple>

#include "files/host/posix_file.hpp"
#include "files/manifest.hpp"

namespace canopy::files {

class Workspace;

using PathHash = std::uint64_t;

// Adds one name to a path. The parent of a top-level name is 0.
PathHash extend_hash(PathHash parent, std::string_view name);
PathHash hash_of_entry(const Listing& listing, std::size_t index);
// The first 64 bits of a block's hash.
std::uint64_t block_key(const Sha256& hash);

class SentFiles {
 public:
  // Returns the key of a range of a file if that has been read already, and otherwise 0.
  using KnownKey =
      std::function<std::uint64_t(const struct stat& file, std::uint64_t offset, std::size_t size)>;

  // `name` is a top-level name, or the hidden name of an old tree. Nothing stored means no entries.
  static SentFiles load(const Workspace& workspace, const std::string& name);
  // The entries of all kept versions. Releases up to 0.5.0 have stored nothing else.
  static SentFiles of_kept_versions(const Workspace& workspace, const std::string& name);
  static void forget(const Workspace& workspace, const std::string& name);
  // Without `sync`, the caller syncs the file system.
  void store(const Workspace& workspace, const std::string& name, bool sync) const;

  void add(const Manifest& manifest, const std::string& name,
           const std::function<bool(std::size_t entry)>& omits = {});
  void add(const SentFiles& other);
  void add_paths(const SentFiles& other, const std::vector<PathHash>& paths);
  // Adds only the paths that are not here yet, and that are at or below one of `roots`.
  void add_other_paths(const SentFiles& other, const std::set<PathHash>& roots);

  bool empty() const noexcept { return records_.empty(); }
  bool has(PathHash path, bool is_directory) const;
  // Whether a file or link is Canopy's. It reads a file unless it has done so since its last
  // change. One that cannot be read counts as changed.
  bool is_unchanged(const OpenFile& directory, const std::string& name, PathHash path,
                    const KnownKey& known = {});

  bool operator==(const SentFiles&) const = default;

 private:
  // Values of Record::block_bytes that no file has.
  static constexpr std::uint64_t directory_kind = 0;
  static constexpr std::uint64_t link_kind = 1;

  // A path has several of these while it is not certain which version is on the disk.
  struct Record {
    PathHash path = 0;
    PathHash parent = 0;
    std::uint64_t block_bytes = directory_kind;
    std::uint64_t size = 0;
    std::uint64_t contents = 0;
    std::uint64_t stamp = 0;  // of the file when it was last found equal

    auto key() const noexcept { return std::tie(path, block_bytes, size, contents); }
    bool operator==(const Record& other) const noexcept { return key() == other.key(); }
    auto operator<=>(const Record& other) const noexcept { return key() <=> other.key(); }
  };

  void sort_from(std::size_t first);
  bool is_below(PathHash path, const std::set<PathHash>& roots) const;

  std::vector<Record> records_;  // sorted
};

}  // namespace canopy::files
