// A transfer's encoded listing, followed by the SHA-256 of each block. It travels in signed pages,
// so any receiver can pass it on, and blocks can be verified before the sender has hashed the rest.
//
// Not thread-safe, but listing() never changes once it exists.
#pragma once

#include "base/ed25519.hpp"
#include "overlay/files/listing.hpp"

namespace canopy::files {

class Manifest {
 public:
  // The offer must be valid (catalog.hpp).
  explicit Manifest(Offer offer);

  // For the sender: adds bytes, and signs the pages that they complete.
  void append(std::string_view bytes, const SigningKey& key);
  // For a receiver: ignores all pages but the next one. Returns false if that is forged. Throws
  // FileError if it completes a listing that is unsafe or contradicts the offer.
  bool add(const Piece& page);

  Piece page(std::uint64_t index) const;
  std::uint64_t pages() const noexcept { return signatures_.size(); }
  bool complete() const noexcept { return bytes_.size() == size_; }
  bool has_listing() const noexcept { return !listing_.entries.empty(); }
  const Listing& listing() const noexcept { return listing_; }

  // The number of blocks whose hashes are in these pages.
  std::uint64_t hashed() const noexcept;
  bool matches(std::uint64_t block, std::string_view data) const;

 private:
  std::string_view page_data(std::uint64_t index) const;
  void parse_listing();

  const Offer offer_;
  const std::size_t size_;
  const std::size_t page_bytes_;
  std::string bytes_;
  std::vector<Signature> signatures_;
  Listing listing_;
};

}  // namespace canopy::files
