#include "overlay/files/manifest.hpp"

#include <algorithm>

#include "overlay/files/env.hpp"

namespace canopy::files {
namespace {

constexpr std::size_t hash_bytes = sizeof(Sha256);
constexpr std::size_t page_bytes_max = 4096;
constexpr std::size_t remembered_range_min = 4096;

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

std::string hint_for(std::string_view block) {
  if (block.size() < hint_bytes) return std::string(hint_bytes, '\0');
  return std::string(block.substr(0, hint_bytes / 2))
      .append(block.substr(block.size() - hint_bytes / 2));
}

Manifest::Manifest(Offer offer)
    : offer_(std::move(offer)),
      size_(offer_.listing_bytes() + offer_.blocks() * hash_bytes),
      page_bytes_(std::min<std::size_t>(page_bytes_max, offer_.block_bytes())) {}

Manifest::Manifest(Offer offer, std::string bytes) : Manifest(std::move(offer)) {
  if (bytes.size() != size_) throw FileError("the manifest has the wrong size");
  bytes_ = std::move(bytes);
  hashed_ = offer_.blocks();
  parse_listing();
}

void Manifest::append(std::string_view bytes, const SigningKey& key, std::string_view hints) {
  const std::lock_guard lock(mutex_);
  bytes_ += bytes;
  // A page with its hints must not be larger than a block.
  if (offer_.block_bytes() >= 2 * page_bytes_max) hints_ += hints;
  const std::size_t page_bytes_min = bytes_.size() == size_ ? 1 : page_bytes_;
  while (signatures_.size() * page_bytes_ + page_bytes_min <= bytes_.size())
    signatures_.push_back(key.sign(signed_text(signatures_.size(), page_data(signatures_.size()))));
  hashed_ = hashed_by(signatures_.size());
  parse_listing();
}

bool Manifest::add(const Piece& page) {
  if (page.index() != pages() || complete()) return true;
  const auto signature = array_from<Signature>(page.signature());
  if (!verify(array_from<PublicKey>(offer_.public_key()), signed_text(page.index(), page.data()),
              signature))
    return false;
  const std::lock_guard lock(mutex_);
  if (page.data().size() != std::min(page_bytes_, size_ - bytes_.size())) return false;
  bytes_ += page.data();
  signatures_.push_back(signature);
  parse_listing();
  const std::uint64_t before = std::exchange(hashed_, hashed_by(signatures_.size()));
  if (!page.hints().empty() && page.hints().size() == (hashed_ - before) * hint_bytes) {
    hints_.resize(before * hint_bytes);
    hints_ += page.hints();
  }
  return true;
}

void Manifest::parse_listing() {
  if (!listing_.entries.empty() || bytes_.size() < offer_.listing_bytes()) return;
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
  const std::lock_guard lock(mutex_);
  Piece piece;
  piece.set_index(index);
  piece.set_data(std::string(page_data(index)));
  piece.set_signature(signatures_.at(index).data(), sizeof(Signature));
  const std::size_t first = hashed_by(index) * hint_bytes;
  const std::size_t end = hashed_by(index + 1) * hint_bytes;
  if (end <= hints_.size()) piece.set_hints(hints_.substr(first, end - first));
  return piece;
}

std::uint64_t Manifest::pages() const {
  const std::lock_guard lock(mutex_);
  return signatures_.size();
}

bool Manifest::complete() const {
  const std::lock_guard lock(mutex_);
  return bytes_.size() == size_;
}

bool Manifest::has_listing() const {
  const std::lock_guard lock(mutex_);
  return !listing_.entries.empty();
}

std::uint64_t Manifest::hashed_by(std::uint64_t pages) const noexcept {
  const std::size_t paged = std::min(pages * page_bytes_, size_);
  return (paged - std::min(paged, offer_.listing_bytes())) / hash_bytes;
}

std::uint64_t Manifest::hashed() const {
  const std::lock_guard lock(mutex_);
  return hashed_;
}

Sha256 Manifest::hash(std::uint64_t block) const {
  const std::lock_guard lock(mutex_);
  CANOPY_ASSERT(block < hashed_);
  return array_from<Sha256>(
      std::string_view(bytes_).substr(offer_.listing_bytes() + block * hash_bytes));
}

std::string Manifest::hint(std::uint64_t block) const {
  const std::lock_guard lock(mutex_);
  std::string found = hints_.substr(std::min(block * hint_bytes, hints_.size()), hint_bytes);
  if (found.find_first_not_of('\0') == std::string::npos) found.clear();
  return found;
}

bool Manifest::matches(std::uint64_t block, std::string_view data) const {
  return block < hashed() && data.size() == listing_.extent(block).size &&
         hash(block) == sha256(data);
}

std::string Manifest::hash_of_range(std::size_t offset, std::size_t size) const {
  CANOPY_ASSERT(complete());
  const auto compute = [&] { return std::string(view_of(sha256(bytes().substr(offset, size)))); };
  if (size < remembered_range_min) return compute();
  const std::lock_guard lock(mutex_);
  std::string& known = range_hashes_[offset];
  if (known.empty()) known = compute();
  return known;
}

std::string Manifest::content_hash() const { return hash_of_range(0, size_); }

std::string Manifest::file_hash(std::size_t entry) const {
  const Entry& file = listing_.entries[entry];
  return hash_of_range(offer_.listing_bytes() + file.first_block * hash_bytes,
                       (file.end_block - file.first_block) * hash_bytes);
}

}  // namespace canopy::files
