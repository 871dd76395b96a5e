#include "overlay/interest/created_names.hpp"

#include <algorithm>
#include <tuple>

#include "base/mix.hpp"

namespace canopy::interest {
namespace {

// The unary plus copies a bit-field, to which the tuple's constructor could not bind a reference.
std::tuple<std::uint32_t, std::uint32_t, std::uint32_t> record_rank(const NameRecord& record) {
  return {+record.revision, +record.mode, record.list_mark};
}

std::uint64_t record_hash(const NameRecord& record) noexcept {
  const std::uint64_t generations =
      std::uint64_t{record.generation} << 32 | record.deleted_generation;
  const std::uint64_t definition =
      std::uint64_t{record.list_mark} << 32 | std::uint64_t{record.revision} << 4 |
      std::uint64_t{record.unconfirmed} << 3 | std::uint64_t{record.mode} << 1 | record.restricted;
  return mix64(record.key.id ^ mix64(generations ^ mix64(definition)));
}

}  // namespace

static_assert(sizeof(NameRecord) == 32);

bool is_later(const NameRecord& a, const NameRecord& b) noexcept {
  return record_rank(a) > record_rank(b);
}

NameRecord merged(const NameRecord& a, const NameRecord& b) noexcept {
  NameRecord both{a.key, std::max(a.generation, b.generation),
                  std::max(a.deleted_generation, b.deleted_generation)};
  for (const NameRecord* one : {&a, &b}) {
    // A record of a generation that has since been deleted no longer counts.
    const bool counts = both.exists() ? one->generation > both.deleted_generation : !one->exists();
    if (!counts) continue;
    both.restricted |= one->restricted;
    if (record_rank(*one) == record_rank(both)) both.unconfirmed &= one->unconfirmed;
    if (!is_later(*one, both)) continue;
    both.unconfirmed = one->unconfirmed;
    both.revision = one->revision;
    both.mode = one->mode;
    both.list_mark = one->list_mark;
  }
  return both;
}

std::span<const NameRecord> CreatedNames::records(std::size_t bucket) const {
  if (bucket >= buckets_.size()) return {};
  return buckets_[bucket].records;
}

std::uint64_t CreatedNames::checksum(std::size_t bucket) const {
  // The bucket's number is in the leading bits, and the last bit keeps the checksum from being 0.
  if (records(bucket).empty()) return 0;
  return std::uint64_t{bucket} << (64 - bucket_bits) | buckets_[bucket].sum >> bucket_bits | 1U;
}

const NameRecord* CreatedNames::find(const NameKey& key) const {
  const auto all = records(bucket_of(key.hash));
  const auto found = std::ranges::lower_bound(all, key, {}, &NameRecord::key);
  return found != all.end() && found->key == key ? &*found : nullptr;
}

std::span<const NameRecord> CreatedNames::with_hash(std::uint64_t hash) const {
  const auto all = records(bucket_of(hash));
  const auto first = std::ranges::lower_bound(all, NameKey{hash}, {}, &NameRecord::key);
  return {first, std::find_if(first, all.end(),
                              [hash](const NameRecord& next) { return next.key.hash != hash; })};
}

bool CreatedNames::protects(std::uint64_t hash) const {
  return std::ranges::any_of(with_hash(hash), &NameRecord::is_protected);
}

std::uint64_t CreatedNames::restriction_of(std::uint64_t hash) const {
  std::uint64_t mark = 0;
  for (const NameRecord& record : with_hash(hash))
    if (record.restricted != 0) mark = mix64(mark ^ record_hash(record)) | 1U;
  return mark;
}

// Adds the record to the sums if `sign` is 1, and removes it if `sign` is -1.
void CreatedNames::count(Bucket& bucket, const NameRecord& record, int sign) noexcept {
  const auto step = static_cast<std::uint64_t>(sign);
  bucket.sum += step * record_hash(record);
  digest_ += step * record_hash(record);
  size_ += step;
  if (record.is_protected()) protected_ += step;
}

bool CreatedNames::merge(const NameRecord& record) {
  buckets_.resize(bucket_count);
  Bucket& bucket = buckets_[bucket_of(record.key.hash)];
  std::vector<NameRecord>& all = bucket.records;
  // Doubling the capacity could waste as much memory as the records take.
  if (all.size() == all.capacity()) all.reserve(all.size() + all.size() / 8 + 1);
  const std::uint64_t digest_before = digest_;
  auto place = std::ranges::lower_bound(all, record.key, {}, &NameRecord::key);
  if (place == all.end() || place->key != record.key) {
    place = all.insert(place, record);
  } else {
    count(bucket, *place, -1);
    *place = merged(*place, record);
  }
  count(bucket, *place, 1);
  if (!place->exists() && all.size() > deletions_max) forget_oldest_deletion(bucket);
  return digest_ != digest_before;
}

// Every peer forgets the same deletion, so that their buckets stay equal.
void CreatedNames::forget_oldest_deletion(Bucket& bucket) {
  std::size_t deletions = 0;
  auto oldest = bucket.records.end();
  for (auto next = bucket.records.begin(); next != bucket.records.end(); ++next) {
    if (next->exists()) continue;
    ++deletions;
    if (deletions == 1 || next->revision < oldest->revision) oldest = next;
  }
  if (deletions <= deletions_max) return;
  count(bucket, *oldest, -1);
  bucket.records.erase(oldest);
}

}  // namespace canopy::interest
