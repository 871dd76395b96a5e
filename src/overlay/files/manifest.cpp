#include "overlay/files/manifest.hpp"

#include <algorithm>

#include "overlay/files/env.hpp"

namespace canopy::files {
namespace {

constexpr std::size_t hash_bytes = sizeof(Sha256);
constexpr std::size_t page_bytes_max = 4096;

std::string signed_text(std::uint64_t index, std::string_view data) {
  return (std::to_string(index) + ':').append(data);
}

template <class Array>
Array array_from(std::string_view bytes) {
  Array array{};
  bytes.copy(reinterpret_cast<char*>(array.data()), array.size());
  return array;
}

}  // namespace

Manifest::Manifest(Offer offer)
    : offer_(std::move(offer)),
      size_(offer_.listing_bytes() + offer_.blocks() * hash_bytes),
      page_bytes_(std::min<std::size_t>(page_bytes_max, offer_.block_bytes())) {}

void Manifest::append(std::string_view bytes, const SigningKey& key) {
  bytes_ += bytes;
  while (pages() * page_bytes_ + (complete() ? 1 : page_bytes_) <= bytes_.size())
    signatures_.push_back(key.sign(signed_text(pages(), page_data(pages()))));
  parse_listing();
}

bool Manifest::add(const Piece& page) {
  if (page.index() != pages() || complete()) return true;
  const auto signature = array_from<Signature>(page.signature());
  if (page.data().size() != std::min(page_bytes_, size_ - bytes_.size()) ||
      !verify(array_from<PublicKey>(offer_.public_key()), signed_text(pages(), page.data()),
              signature))
    return false;
  bytes_ += page.data();
  signatures_.push_back(signature);
  parse_listing();
  return true;
}

void Manifest::parse_listing() {
  if (has_listing() || bytes_.size() < offer_.listing_bytes()) return;
  Listing parsed = Listing::parse({bytes_.data(), offer_.listing_bytes()}, offer_.block_bytes());
  if (parsed.bytes != offer_.bytes() || parsed.blocks != offer_.blocks() ||
      parsed.names_hash() != offer_.names_hash())
    throw FileError("the manifest differs from what the sender has announced");
  listing_ = std::move(parsed);
}

std::string_view Manifest::page_data(std::uint64_t index) const {
  return std::string_view(bytes_).substr(index * page_bytes_, page_bytes_);
}

Piece Manifest::page(std::uint64_t index) const {
  Piece piece;
  piece.set_index(index);
  piece.set_data(std::string(page_data(index)));
  piece.set_signature(signatures_.at(index).data(), sizeof(Signature));
  return piece;
}

std::uint64_t Manifest::hashed() const noexcept {
  const std::size_t paged = std::min(pages() * page_bytes_, size_);
  return (paged - std::min(paged, offer_.listing_bytes())) / hash_bytes;
}

bool Manifest::matches(std::uint64_t block, std::string_view data) const {
  return block < hashed() && data.size() == listing_.extent(block).size &&
         bytes_.compare(offer_.listing_bytes() + block * hash_bytes, hash_bytes,
                        view_of(sha256(data))) == 0;
}

}  // namespace canopy::files
