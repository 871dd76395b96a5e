// A transfer's encoded listing, followed by the SHA-256 of each block. It travels in signed pages,
// so any receiver can pass it on, and blocks can be verified before the sender has hashed the rest.
//
// One thread adds to it. Others may meanwhile use listing() once it exists, and the blocks below
// hashed(). A complete manifest never changes.
#pragma once

#include <atomic>
#include <map>
#include <memory>
#include <optional>

#include "base/ed25519.hpp"
#include "files/listing.hpp"

namespace canopy::files {

// A block's first and last 8 bytes, by which a receiver finds it at another offset. It is empty if
// it is not known.
inline constexpr std::size_t hint_bytes = 16;
std::string hint_for(std::string_view block);

class Manifest {
 public:
  // The offer must be valid (catalog.hpp).
  explicit Manifest(Offer offer);
  // For a sender, which has parsed the listing to make the offer. It must append that listing next.
  Manifest(Offer offer, Listing listing);
  // A complete one without pages, from trusted bytes. Throws FileError.
  Manifest(Offer offer, std::string_view bytes);

  // For the sender: adds bytes, and signs the pages that they complete.
  void append(std::string_view bytes, const SigningKey& key, std::string_view hints = {});
  // For a receiver: ignores all pages but the next one. Returns false if that is forged. Throws
  // FileError if it completes a listing that is unsafe or contradicts the offer.
  bool add(const Piece& page) { return add_page(page, false); }
  // The same for each page of a parcel.
  bool add_all(const Parcel& parcel);
  // Signs a parcel's pages together, if this is the sender's manifest.
  void sign_pages(Parcel& parcel) const;

  Piece page(std::uint64_t index) const;
  std::uint64_t pages() const noexcept { return signatures_.size(); }
  bool complete() const noexcept { return filled_ == size_; }
  bool has_listing() const noexcept { return !listing_.entries.empty(); }
  const Listing& listing() const noexcept { return listing_; }
  const Offer& offer() const noexcept { return offer_; }  // as it was at first

  // The number of blocks whose hashes are in these pages.
  std::uint64_t hashed() const noexcept { return hashed_; }
  Sha256 hash(std::uint64_t block) const;
  std::string hint(std::uint64_t block) const;
  bool matches(std::uint64_t block, std::string_view data) const;

  // These need a complete manifest.
  std::string_view bytes() const noexcept { return {bytes_.get(), filled_}; }
  std::string content_hash() const { return content_hash_; }
  std::string file_hash(std::size_t entry) const;  // equal for files with equal contents

 private:
  bool add_page(const Piece& page, bool is_verified);
  bool is_signed(std::string_view text, std::string_view signature) const;
  std::string_view page_data(std::uint64_t index) const;
  std::uint64_t hashed_by(std::uint64_t pages) const noexcept;
  void store(std::string_view bytes);
  void store_hints(std::string_view hints, std::uint64_t first, std::uint64_t end);
  std::string hash_of_hashes(const Entry& file) const;

  const Offer offer_;
  const std::size_t size_;
  const std::size_t page_bytes_;
  // Both have their full size from the start, because other threads read them.
  std::unique_ptr<char[]> bytes_;
  std::unique_ptr<char[]> hints_;
  std::size_t filled_ = 0;
  std::uint64_t hinted_ = 0;
  std::optional<SigningKey> key_;  // only the sender has it
  std::vector<Signature> signatures_;
  std::atomic<std::uint64_t> hashed_ = 0;
  Listing listing_;
  std::string content_hash_;
  std::map<std::size_t, std::string> large_file_hashes_;  // by entry
};

}  // namespace canopy::files
