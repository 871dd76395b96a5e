// Packs pages and blocks into messages of a bounded size.
#pragma once

#include <algorithm>

#include "overlay/files/env.hpp"
#include "overlay/files/storage.hpp"

namespace canopy::files {

// Upper bounds for the framing and encryption of a parcel, and for the framing of a piece.
inline constexpr std::size_t parcel_overhead = 256;
inline constexpr std::size_t piece_overhead = 96;
// A holder takes this many fetches at once. Further ones go to the next nearest.
inline constexpr std::uint32_t fetches_per_holder = 8;

// The space in one parcel. The first piece always fits.
class ParcelRoom {
 public:
  explicit ParcelRoom(const Locality& here)
      : bytes_max_(std::min(usual_bytes, here.payload_bytes_max - parcel_overhead)) {}

  bool take(std::size_t bytes) noexcept {
    if (used_ != 0 && used_ + bytes + piece_overhead > bytes_max_) return false;
    used_ += bytes + piece_overhead;
    return true;
  }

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
    if (!room.take(page.data().size())) break;
    *parcel.add_pages() = std::move(page);
  }
  return first;
}

inline void add_block(Parcel& parcel, std::uint64_t index, std::string data) {
  Piece& piece = *parcel.add_blocks();
  piece.set_index(index);
  piece.set_data(std::move(data));
}

// Throws FileError instead of passing on a block that differs from its hash.
inline Parcel answer_fetch(const Locality& here, const Fetch& fetch, const Manifest& manifest,
                           const BlockReader& read) {
  Parcel parcel;
  ParcelRoom room(here);
  if (fetch.blocks().empty()) add_pages(parcel, room, manifest, fetch.first_page());
  for (const std::uint64_t block : fetch.blocks()) {
    if (block >= manifest.hashed()) break;
    const Extent extent = manifest.listing().extent(block);
    if (!room.take(extent.size)) break;
    std::string data = read(block);
    if (!manifest.matches(block, data))
      throw FileError("'" + manifest.listing().path(extent.entry) +
                      "' has changed or is corrupt: a block differs from its checksum");
    add_block(parcel, block, std::move(data));
  }
  return parcel;
}

}  // namespace canopy::files
