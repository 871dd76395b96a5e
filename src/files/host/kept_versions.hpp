// The untouched copies of `receive --keep`, in the folder "kept" of a Workspace.
//
// HASH.offer and HASH.manifest describe a version. Its files are stored under their own hashes in
// "files", so versions share those that they have in common. Const functions are thread-safe.
#pragma once

#include "files/host/posix_file.hpp"
#include "files/manifest.hpp"

namespace canopy::files {

inline constexpr const char* succeeded_folder = "succeeded";  // of Destination::Marks::succeeded

class KeptVersions {
 public:
  // Fills the empty copy of an entry. It returns false to leave the entry out.
  using Copy = std::function<bool(std::size_t entry, const OpenFile& copy)>;

  // `state` must outlive this object.
  explicit KeptVersions(const OpenFile& state) : state_(state) {}

  std::vector<Offer> list() const;  // newest first
  OpenFile open_manifest(const std::string& content_hash) const;
  std::shared_ptr<const Manifest> load(const Offer& version) const;
  // Gives the concatenated block hashes of each file that has any. It needs far less memory than
  // a Manifest.
  void for_each_file(const Offer& version, const std::function<void(std::string_view)>& visit,
                     const Names& skipped_tags = {}) const;
  // Nothing if no version has been kept.
  std::optional<OpenFile> open_files() const;
  static std::string file_name(const Manifest& manifest, std::size_t entry);

  // Stores the files that are not stored yet. Without `sync`, the caller syncs the file system.
  void add_files(const Manifest& manifest, const Copy& copy, bool sync);
  void add_version(const Offer& offer, const Manifest& manifest);
  // Keeps `limit(tag)` trees of each name, as in versions_to_keep(), and frees the other files.
  void trim(const std::function<std::size_t(const std::string& tag)>& limit);
  // Makes trim() free these names' files, also in versions that stay for other names.
  void set_gone(const Names& tags) { may_have_orphans_ |= std::exchange(gone_, tags) != tags; }
  // Migrates the offers that 0.4.0 has stored. One that cannot be changed stays usable.
  void add_name_tags();

 private:
  void remove_orphans(const OpenFile& files, const std::vector<Offer>& versions) const;

  const OpenFile& state_;
  Names gone_;
  bool may_have_orphans_ = true;  // files of no version
};

// Reads a version's blocks from its kept copy, or else from a tree. For one thread.
class StoredBlocks {
 public:
  // The manifest must outlive this object, and be complete if `kept_files` is given.
  StoredBlocks(const Manifest& manifest, std::optional<OpenFile> kept_files, OpenFile root)
      : manifest_(manifest),
        kept_files_(std::move(kept_files)),
        tree_(std::move(root), manifest.listing()) {}

  // Returns false unless the block is intact.
  bool read(std::uint64_t block, std::string& data);

 private:
  const Manifest& manifest_;
  std::optional<OpenFile> kept_files_;
  std::size_t kept_entry_ = Entry::top;
  OpenFile kept_;
  EntryTree tree_;
  std::size_t missing_entry_ = Entry::top;
};

}  // namespace canopy::files
