#include "overlay/files/assembly.hpp"

#include "overlay/files/parcels.hpp"

namespace canopy::files {
namespace {

constexpr std::size_t early_bytes_max = std::size_t{16} << 20;

}  // namespace

std::string Assembly::take(const Parcel& parcel) {
  std::string corrupt;
  for (const Piece& page : parcel.pages())
    if (!manifest_->add(page)) corrupt = "a page of the manifest";
  for (const Piece& block : parcel.blocks()) {
    received_bytes_ += block.data().size();
    if (!staging_ || block.index() >= manifest_->hashed()) {
      if (early_bytes_ < early_bytes_max && early_.emplace(block.index(), block.data()).second)
        early_bytes_ += block.data().size() + piece_overhead;
    } else if (!store(block.index(), block.data())) {
      const Listing& listing = manifest_->listing();
      corrupt = "a block of '" + listing.path(listing.extent(block.index()).entry) + "'";
    }
  }
  return corrupt;
}

bool Assembly::store(std::uint64_t block, std::string_view data) {
  if (have_[block]) return true;
  if (!manifest_->matches(block, data)) return false;
  staging_->write(block, data);
  mark(block);
  return true;
}

void Assembly::mark(std::uint64_t block) {
  if (!have_[block]) bytes_ += manifest_->listing().extent(block).size;
  have_[block] = true;
}

void Assembly::attach(std::shared_ptr<Staging> staging) {
  staging_ = std::move(staging);
  have_.resize(manifest_->listing().blocks);
}

void Assembly::detach() {
  staging_.reset();
  early_.clear();
}

bool Assembly::check_some() {
  if (!staging_) return false;
  while (!early_.empty() && early_.begin()->first < manifest_->hashed()) {
    const auto block = early_.extract(early_.begin());
    early_bytes_ -= block.mapped().size() + piece_overhead;
    store(block.key(), block.mapped());
  }
  return staging_->check(checked_, [this](std::uint64_t block) { mark(block); });
}

}  // namespace canopy::files
