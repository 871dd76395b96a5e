// A transfer's encoded listing, followed by the SHA-256 of each block. It travels in signed pages,
// so any receiver can pass it on, and blocks can be verified before the sender has hashed the rest.
//
// Thread-safe. listing() never changes once it exists.
#pragma once

#include <map>
#include <mutex>

#include "base/ed25519.hpp"
#include "overlay/files/listing.hpp"

namespace canopy::files {

// A block's first and last 8 bytes, by which a receiver finds it at another offset. It is empty if
// it is not known.
inline constexpr std::size_t hint_bytes = 16;
std::string hint_for(std::string_view block);

class Manifest {
 public:
  // The offer must be valid (catalog.hpp).
  explicit Manifest(Offer offer);
  // A complete one without pages, from trusted bytes. Throws FileError.
  Manifest(Offer offer, std::string bytes);

  // For the sender: adds bytes, and signs the pages that they complete.
  void append(std::string_view bytes, const SigningKey& key, std::string_view hints = {});
  // For a receiver: ignores all pages but the next one. Returns false if that is forged. Throws
  // FileError if it completes a listing that is unsafe or contradicts the offer.
  bool add(const Piece& page);

  Piece page(std::uint64_t index) const;
  std::uint64_t pages() const;
  bool complete() const;
  bool has_listing() const;
  const Listing& listing() const noexcept { return listing_; }
  const Offer& offer() const noexcept { return offer_; }  // as it was at first

  // The number of blocks whose hashes are in these pages.
  std::uint64_t hashed() const;
  Sha256 hash(std::uint64_t block) const;
  std::string hint(std::uint64_t block) const;
  bool matches(std::uint64_t block, std::string_view data) const;

  // These need a complete manifest.
  std::string_view bytes() const noexcept { return bytes_; }
  std::string content_hash() const;
  std::string file_hash(std::size_t entry) const;  // equal for files with equal contents

 private:
  std::string_view page_data(std::uint64_t index) const;
  std::uint64_t hashed_by(std::uint64_t pages) const noexcept;
  std::string hash_of_range(std::size_t offset, std::size_t size) const;
  void parse_listing();

  const Offer offer_;
  const std::size_t size_;
  const std::size_t page_bytes_;
  mutable std::mutex mutex_;
  std::string bytes_;
  std::string hints_;
  std::vector<Signature> signatures_;
  std::uint64_t hashed_ = 0;
  Listing listing_;
  mutable std::map<std::size_t, std::string> range_hashes_;  // of long ranges, by offset
};

}  // namespace canopy::files
