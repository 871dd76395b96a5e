#include "files/manifest.hpp"

#include <algorithm>

#include "files/env.hpp"

namespace canopy::files {
namespace {

constexpr std::size_t hash_bytes = sizeof(Sha256);
constexpr std::size_t page_bytes_max = 4096;
constexpr std::uint64_t large_file_blocks = 128;

std::string signed_text(std::uint64_t index, std::string_view data) {
  return (std::to_string(index) + ':').append(data);
}

// It starts with a letter, and so cannot be taken for the text of one page.
std::string signed_text(const Parcel& parcel) {
  std::string text = "pages";
  for (const Piece& page : parcel.pages()) {
    text += view_of(sha256(signed_text(page.index(), page.data())));
    text += view_of(sha256(page.signature()));
  }
  return text;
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

Manifest::Manifest(Offer offer, Listing listing) : Manifest(std::move(offer)) {
  listing_ = std::move(listing);
}

Manifest::Manifest(Offer offer, std::string_view bytes) : Manifest(std::move(offer)) {
  if (bytes.size() != size_) throw FileError("the manifest has the wrong size");
  store(bytes);
  hashed_ = offer_.blocks();
}

void Manifest::store(std::string_view bytes) {
  CANOPY_ASSERT(bytes.size() <= size_ - filled_);
  if (!bytes_) bytes_ = std::make_unique_for_overwrite<char[]>(size_);
  filled_ += bytes.copy(&bytes_[filled_], bytes.size());
  if (!has_listing() && filled_ >= offer_.listing_bytes()) {
    Listing parsed = Listing::parse({bytes_.get(), offer_.listing_bytes()}, offer_.block_bytes());
    if (parsed.bytes != offer_.bytes() || parsed.blocks != offer_.blocks() ||
        parsed.names_hash() != offer_.names_hash())
      throw FileError("the manifest differs from what the sender has announced");
    listing_ = std::move(parsed);
  }
  if (!complete()) return;
  content_hash_ = view_of(sha256(this->bytes()));
  for (std::size_t i = 0; i < listing_.entries.size(); ++i) {
    const Entry& file = listing_.entries[i];
    if (file.end_block - file.first_block >= large_file_blocks)
      large_file_hashes_[i] = hash_of_hashes(file);
  }
}

// Hints that do not fit these blocks count as unknown.
void Manifest::store_hints(std::string_view hints, std::uint64_t first, std::uint64_t end) {
  if (first == end) return;
  if (!hints_) hints_ = std::make_unique_for_overwrite<char[]>(offer_.blocks() * hint_bytes);
  const std::size_t size = (end - first) * hint_bytes;
  char* place = &hints_[first * hint_bytes];
  hints.size() == size ? void(hints.copy(place, size)) : void(std::fill_n(place, size, '\0'));
}

void Manifest::append(std::string_view bytes, const SigningKey& key, std::string_view hints) {
  key_ = key;
  store(bytes);
  const std::uint64_t blocks = (filled_ - std::min(filled_, offer_.listing_bytes())) / hash_bytes;
  store_hints(hints, std::exchange(hinted_, blocks), blocks);
  while (pages() * page_bytes_ + (complete() ? 1 : page_bytes_) <= filled_)
    signatures_.push_back(key.sign(signed_text(pages(), page_data(pages()))));
  hashed_ = hashed_by(pages());
}

void Manifest::sign_pages(Parcel& parcel) const {
  if (key_ && parcel.pages_size() > 1)
    parcel.set_pages_signature(key_->sign(signed_text(parcel)).data(), sizeof(Signature));
}

bool Manifest::is_signed(std::string_view text, std::string_view signature) const {
  return signature.size() == sizeof(Signature) &&
         verify(array_from<PublicKey>(offer_.public_key()), text, array_from<Signature>(signature));
}

bool Manifest::add_all(const Parcel& parcel) {
  const bool is_verified = !complete() && !parcel.pages_signature().empty() &&
                           is_signed(signed_text(parcel), parcel.pages_signature());
  return std::ranges::all_of(parcel.pages(),
                             [&](const Piece& page) { return add_page(page, is_verified); });
}

bool Manifest::add_page(const Piece& page, bool is_verified) {
  if (page.index() != pages() || complete()) return true;
  if (page.data().size() != std::min(page_bytes_, size_ - filled_) ||
      !(is_verified || is_signed(signed_text(pages(), page.data()), page.signature())))
    return false;
  signatures_.push_back(array_from<Signature>(page.signature()));
  store(page.data());
  store_hints(page.hints(), hashed_, hashed_by(pages()));
  hashed_ = hashed_by(pages());
  return true;
}

std::string_view Manifest::page_data(std::uint64_t index) const {
  return bytes().substr(index * page_bytes_, page_bytes_);
}

Piece Manifest::page(std::uint64_t index) const {
  Piece piece;
  piece.set_index(index);
  piece.set_data(std::string(page_data(index)));
  piece.set_signature(signatures_.at(index).data(), sizeof(Signature));
  const std::size_t first = hashed_by(index) * hint_bytes;
  const std::size_t end = hashed_by(index + 1) * hint_bytes;
  // A page with its hints must not be larger than a block.
  if (first != end && offer_.block_bytes() >= 2 * page_bytes_max)
    piece.set_hints(&hints_[first], end - first);
  return piece;
}

std::uint64_t Manifest::hashed_by(std::uint64_t pages) const noexcept {
  const std::size_t paged = std::min(pages * page_bytes_, size_);
  return (paged - std::min(paged, offer_.listing_bytes())) / hash_bytes;
}

Sha256 Manifest::hash(std::uint64_t block) const {
  CANOPY_ASSERT(block < hashed());
  return array_from<Sha256>({&bytes_[offer_.listing_bytes() + block * hash_bytes], hash_bytes});
}

std::string Manifest::hint(std::uint64_t block) const {
  if (block >= hashed() || !hints_) return {};
  std::string found(&hints_[block * hint_bytes], hint_bytes);
  if (found.find_first_not_of('\0') == std::string::npos) found.clear();
  return found;
}

bool Manifest::matches(std::uint64_t block, std::string_view data) const {
  return block < hashed() && data.size() == listing_.extent(block).size &&
         hash(block) == sha256(data);
}

std::string Manifest::hash_of_hashes(const Entry& file) const {
  return std::string(
      view_of(sha256(bytes().substr(offer_.listing_bytes() + file.first_block * hash_bytes,
                                    (file.end_block - file.first_block) * hash_bytes))));
}

std::string Manifest::file_hash(std::size_t entry) const {
  const auto known = large_file_hashes_.find(entry);
  return known != large_file_hashes_.end() ? known->second
                                           : hash_of_hashes(listing_.entries[entry]);
}

}  // namespace canopy::files
