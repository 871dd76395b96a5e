// Packs pages and blocks into messages of a bounded size.
#pragma once

#include <algorithm>

#include "files/cipher.hpp"
#include "files/storage.hpp"

namespace canopy::files {

// Upper bounds for the framing and encryption of a parcel, and for the framing of a piece.
inline constexpr std::size_t parcel_overhead = 256;
inline constexpr std::size_t piece_overhead = 96;
// Small parcels share a job of the pool up to this size, which saves wake-ups.
inline constexpr std::size_t job_bytes = std::size_t{500} << 10;
// A seeder takes this many fetches at once. Further ones go to the next nearest.
inline constexpr std::uint32_t fetches_per_seeder = 8;

// The space in one parcel. The first piece always fits.
class ParcelRoom {
 public:
  // Small parcels cross slow links sooner, and large ones cost less processor time. `wanted` is
  // rounded down to a size that whole blocks fill.
  explicit ParcelRoom(const Locality& here, std::size_t wanted = 0)
      : bytes_max_(std::min(std::clamp<std::size_t>(wanted / usual_bytes, 1, 4) * usual_bytes,
                            here.payload_bytes_max - parcel_overhead)) {}

  bool take(std::size_t bytes) noexcept {
    if (used_ != 0 && used_ + bytes + piece_overhead > bytes_max_) return false;
    used_ += bytes + piece_overhead;
    return true;
  }

  std::size_t bytes_max() const noexcept { return bytes_max_; }

 private:
  static constexpr std::size_t usual_bytes = std::size_t{129} << 10;

  std::size_t bytes_max_;
  std::size_t used_ = 0;
};

// Adds pages from `first` on while they fit, and returns the index of the next.
inline std::uint64_t add_pages(Parcel& parcel, ParcelRoom& room, const Manifest& manifest,
                               std::uint64_t first) {
  for (; first < manifest.pages(); ++first) {
    Piece page = manifest.page(first);
    if (!room.take(page.data().size() + page.hints().size())) break;
    *parcel.add_pages() = std::move(page);
  }
  manifest.sign_pages(parcel);
  return first;
}

// An outline is a parcel whose blocks have no data.
inline Parcel outline_for(const Locality& here, const Fetch& fetch, const Manifest& manifest) {
  Parcel outline;
  ParcelRoom room(here);
  if (fetch.blocks().empty()) add_pages(outline, room, manifest, fetch.first_page());
  for (const std::uint64_t block : fetch.blocks()) {
    if (block >= manifest.hashed() || !room.take(manifest.listing().extent(block).size)) break;
    outline.add_blocks()->set_index(block);
  }
  return outline;
}

inline std::size_t block_bytes_in(const Parcel& outline, const Listing& listing) {
  std::size_t bytes = 0;
  for (const Piece& block : outline.blocks()) bytes += listing.extent(block.index()).size;
  return bytes;
}

// Reads an outline's blocks, and returns the message. For any thread.
inline Buffer pack(const Parcel& outline, const BlockReader& read, std::string_view secret,
                   std::string_view nonce) {
  thread_local Parcel parcel;  // whose blocks keep their memory
  parcel.CopyFrom(outline);
  for (Piece& block : *parcel.mutable_blocks()) read(block.index(), *block.mutable_data());
  return encrypt(secret, nonce, parcel);
}

}  // namespace canopy::files
