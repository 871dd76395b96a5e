#include "files/host/block_search.hpp"

#include <algorithm>
#include <cstring>

#include <fcntl.h>
#include <unistd.h>

#include "base/text.hpp"
#include "files/catalog.hpp"
#include "files/history.hpp"

namespace canopy::files {
namespace {

// In blocks; an entry of a listing counts as eight.
constexpr std::size_t index_weight_max = std::size_t{2} << 20;
// A smaller transfer is not worth an index of the versions of other names.
constexpr std::uint64_t indexed_bytes_min = std::uint64_t{1} << 20;
constexpr int candidates_max = 8;
constexpr std::int64_t reach_min = 256 << 10;
constexpr std::int64_t reach_max = 64 << 20;
constexpr std::int64_t scan_bytes = 1 << 20;

std::uint64_t key_of(std::string_view hash) {
  std::uint64_t key = 0;
  std::memcpy(&key, hash.data(), sizeof(key));
  return key;
}

// Returns the offset of the block, if it starts from `first` up to `end`.
std::optional<std::int64_t> scan_for(const Manifest& manifest, std::uint64_t block,
                                     const OpenFile& file, std::int64_t first, std::int64_t end,
                                     std::string& data) {
  const std::string hint = manifest.hint(block);
  const std::size_t size = manifest.listing().extent(block).size;
  constexpr std::size_t half = hint_bytes / 2;
  std::string window;
  int candidates = 0;
  for (; !hint.empty() && first < end; first += scan_bytes) {
    file.read(first, std::min(scan_bytes, end - first) + size, window);
    if (window.size() < size) break;
    const char* last = window.data() + window.size() - size;
    for (const char* start = window.data(); start <= last; ++start) {
      start = static_cast<const char*>(::memmem(start, last + half - start, hint.data(), half));
      if (start == nullptr) break;
      if (std::memcmp(start + size - half, &hint[half], half) != 0) continue;
      data.assign(start, size);
      if (manifest.matches(block, data)) return first + (start - window.data());
      if (++candidates == candidates_max) return std::nullopt;
    }
  }
  return std::nullopt;
}

}  // namespace

void BlockIndex::add(std::shared_ptr<const Manifest> version) {
  const Listing& listing = version->listing();
  weight_ += listing.blocks + 8 * listing.entries.size();
  for (std::uint32_t block = 0; block < listing.blocks; ++block)
    places_.push_back({key_of(view_of(version->hash(block))),
                       static_cast<std::uint32_t>(versions_.size()), block});
  versions_.push_back(std::move(version));
}

void BlockIndex::add_kept(const Offer& version, std::set<Sha256>& indexed) {
  weight_ += version.blocks() + 8 * version.files();
  workspace_.kept.for_each_file(version, [&](std::string_view hashes) {
    if (hashes.size() == sizeof(Sha256)) return;
    const Sha256 file = sha256(hashes);
    if (!indexed.insert(file).second) return;
    for (std::uint32_t block = 0; block < hashes.size() / sizeof(Sha256); ++block)
      kept_places_.push_back({key_of(hashes.substr(block * sizeof(Sha256))),
                              static_cast<std::uint32_t>(kept_files_.size()), block});
    kept_files_.push_back({file, version.block_bytes()});
  });
}

void BlockIndex::build() {
  const Offer& own = request_.manifest->offer();
  struct Candidate {
    Offer offer;
    std::shared_ptr<const Manifest> loaded;
  };
  std::vector<Candidate> candidates;
  candidates.reserve(request_.installed.size());
  for (const auto& version : request_.installed) candidates.push_back({version->offer(), version});
  for (const Offer& version : workspace_.kept.list())
    if (std::ranges::count(request_.installed, version.content_hash(), &Manifest::content_hash) ==
        0)
      candidates.push_back({version, nullptr});
  const auto distance = [&](const Candidate& each) {
    const auto is_shared = [&](const std::string& tag) { return has_tag(own, tag); };
    if (std::ranges::none_of(tags_of(each.offer), is_shared)) return 2;
    if (own.back_to() != 0) return 0;  // no sender has its blocks
    return each.offer.bytes() == own.bytes() && each.offer.listing_bytes() == own.listing_bytes()
               ? 0
               : 1;
  };
  std::ranges::stable_sort(candidates, {}, distance);
  std::set<Sha256> indexed;
  for (const Candidate& each : candidates) {
    if ((distance(each) != 0 && weight_ >= index_weight_max) ||
        (distance(each) == 2 && own.bytes() < indexed_bytes_min))
      break;
    attempt([&] { each.loaded ? add(each.loaded) : add_kept(each.offer, indexed); });
  }
  std::ranges::stable_sort(places_, {}, &Place::key);
  std::ranges::stable_sort(kept_places_, {}, &Place::key);
  attempt([&] { kept_folder_ = workspace_.kept.open_files(); });
  const std::string stem = to_hex(own.names_hash());
  if (!workspace_.state().find(stem + draft_suffix) || !workspace_.state().find(retired_folder))
    return;
  for (const std::string& name : workspace_.retired().list())
    if (name.starts_with(stem) && name.find(std::to_string(own.order())) != std::string::npos)
      interrupted_.push_back(name);
}

bool BlockIndex::find(std::uint64_t block, std::string& data, Readers& readers) {
  std::call_once(built_, [this] { build(); });
  const Manifest& manifest = *request_.manifest;
  for (std::size_t i = 0; i < interrupted_.size(); ++i) {
    const std::size_t key = versions_.size() + i;
    if (!readers.contains(key))
      readers.try_emplace(key, manifest, std::nullopt,
                          workspace_.retired().open(interrupted_[i], O_DIRECTORY));
    if (readers.at(key).read(block, data)) return true;
  }
  return find_installed(block, data, readers) || find_kept(block, data);
}

bool BlockIndex::find_kept(std::uint64_t block, std::string& data) const {
  if (!kept_folder_) return false;
  const Manifest& manifest = *request_.manifest;
  const Sha256 hash = manifest.hash(block);
  const std::uint64_t key = key_of(view_of(hash));
  const auto has_it = [&, &folder = *kept_folder_](const KeptFile& file, std::uint64_t index) {
    const std::string name = to_hex(view_of(file.hash));
    const auto status = folder.find(name);
    if (!status) return false;
    const OpenFile copy = folder.open(name, O_RDONLY);
    const auto size = std::min<std::size_t>(file.block_bytes, status->st_size);
    if (attempt([&] { copy.read(index * file.block_bytes, size, data); })) data.clear();
    if (manifest.matches(block, data)) return true;
    // The next version with this file stores a damaged one again.
    if (key_of(view_of(sha256(data))) != key) ::unlinkat(folder.fd(), name.c_str(), 0);
    return false;
  };
  auto place = std::ranges::lower_bound(kept_places_, key, {}, &Place::key);
  const auto end = std::ranges::upper_bound(kept_places_, key, {}, &Place::key);
  for (int tried = 0; place != end && tried < candidates_max; ++tried) {
    if (has_it(kept_files_[place->source], place->block)) return true;
    place = std::ranges::upper_bound(place, end, place->source, {}, &Place::source);
  }
  return has_it({sha256(view_of(hash)), block_bytes_max}, 0);
}

bool BlockIndex::find_installed(std::uint64_t block, std::string& data, Readers& readers) const {
  const Sha256 hash = request_.manifest->hash(block);
  auto place = std::ranges::lower_bound(places_, key_of(view_of(hash)), {}, &Place::key);
  const auto end = std::ranges::upper_bound(places_, key_of(view_of(hash)), {}, &Place::key);
  for (int tried = 0; place != end && tried < candidates_max; ++tried) {
    const Manifest& version = *versions_[place->source];
    if (!readers.contains(place->source))
      readers.try_emplace(place->source, version, workspace_.kept.open_files(),
                          workspace_.open_root());
    if (version.hash(place->block) == hash && readers.at(place->source).read(place->block, data))
      return true;
    place = std::ranges::upper_bound(place, end, place->source, {}, &Place::source);
  }
  return false;
}

void ShiftSearch::note_hit() {
  const std::lock_guard lock(mutex_);
  missed_ = 0;
  search_at_ = 2;
}

bool ShiftSearch::try_shift(const Manifest& manifest, std::uint64_t block, const OpenFile& file,
                            std::string& data) {
  std::unique_lock lock(mutex_);
  const std::int64_t shift = shift_;
  lock.unlock();
  const auto offset = static_cast<std::int64_t>(manifest.listing().extent(block).offset) + shift;
  return shift != 0 && offset >= 0 && scan_for(manifest, block, file, offset, offset + 1, data);
}

bool ShiftSearch::search(const Manifest& manifest, std::uint64_t block, const OpenFile& file,
                         std::string& data) {
  std::unique_lock lock(mutex_);
  if (++missed_ < search_at_ || budget_ == 0) return false;
  search_at_ *= 4;
  const auto reach =
      reach_min + static_cast<std::int64_t>(2 * missed_ * manifest.listing().block_bytes);
  if (reach > 2 * reach_max) return false;
  const auto own = static_cast<std::int64_t>(manifest.listing().extent(block).offset);
  const std::int64_t expected = own + shift_;
  lock.unlock();
  const auto found = scan_for(manifest, block, file, std::max<std::int64_t>(expected - reach, 0),
                              expected + reach, data);
  lock.lock();
  if (found) shift_ = *found - own;
  if (!found) budget_ -= std::min<std::uint64_t>(budget_, 2 * reach);
  return found.has_value();
}

}  // namespace canopy::files
