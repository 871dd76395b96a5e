// Collects the pages and blocks of one transfer, from parcels and from the receiver's own disk. It
// stores only blocks that match the signed manifest. Its functions throw FileError.
#pragma once

#include <map>

#include "overlay/files/storage.hpp"

namespace canopy::files {

class Assembly {
 public:
  explicit Assembly(const Offer& offer) : manifest_(std::make_shared<Manifest>(offer)) {}

  // Returns what is corrupt in the parcel, or an empty text.
  std::string take(const Parcel& parcel);
  // The staging must be prepared. Until then, and until its hash is known, a block waits in memory.
  void attach(std::shared_ptr<Staging> staging);
  // Searches the disk a little further. Returns true if there is more to do now.
  bool check_some();
  // Keeps only the manifest and the counts.
  void detach();

  const std::shared_ptr<Manifest>& manifest() const noexcept { return manifest_; }
  // Below this block, lacks() is known.
  std::uint64_t checked() const noexcept { return checked_; }
  bool lacks(std::uint64_t block) const { return !have_[block]; }
  bool checked_all() const noexcept { return staging_ && checked_ == have_.size(); }
  bool has_all() const noexcept { return checked_all() && bytes_ == manifest_->listing().bytes; }
  std::uint64_t bytes() const noexcept { return bytes_; }
  std::uint64_t received_bytes() const noexcept { return received_bytes_; }

 private:
  bool store(std::uint64_t block, std::string_view data);
  void mark(std::uint64_t block);

  std::shared_ptr<Manifest> manifest_;
  std::shared_ptr<Staging> staging_;
  std::vector<bool> have_;
  std::map<std::uint64_t, std::string> early_;
  std::size_t early_bytes_ = 0;
  std::uint64_t checked_ = 0;
  std::uint64_t bytes_ = 0;
  std::uint64_t received_bytes_ = 0;
};

}  // namespace canopy::files
