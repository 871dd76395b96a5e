// This peer's record of every name that was created in the cluster, in 32 bytes each.
//
// Merging two records is commutative and idempotent, so peers agree whatever order they learn them
// in. Records are kept in buckets with a checksum each, by which two peers find their differences.
// A data structure without I/O. Not thread-safe.
#pragma once

#include <compare>
#include <cstdint>
#include <span>
#include <vector>

#include "overlay/wire/scribe_messages.hpp"

namespace canopy::interest {

// Publishers look a name up by its hash alone, which is cheap, but collisions are easy to
// construct. Code that deletes or replaces a definition therefore compares the group's id too.
struct NameKey {
  std::uint64_t hash = 0;  // This is hash_name() of the name.
  std::uint64_t id = 0;    // These are the first bytes of the group's id.

  friend auto operator<=>(const NameKey&, const NameKey&) = default;
};

struct NameRecord {
  NameKey key;
  // Both are as in wire::GroupState. The name exists while the first is larger.
  std::uint32_t generation = 0;
  std::uint32_t deleted_generation = 0;
  // The part of the access list's mark by which a root recognises an earlier list.
  std::uint32_t list_mark = 0;
  // For an existing name, this counts its changes. For a deleted one, it is the time of the
  // deletion in minutes.
  std::uint32_t revision : 28 = 0;
  std::uint32_t mode : 2 = 0;  // This is a wire::GroupMode.
  // The group is restricted, has been in this generation, or was when it was deleted.
  std::uint32_t restricted : 1 = 0;
  // Some daemon may still lack this revision (peer/names/confirmer.hpp).
  std::uint32_t unconfirmed : 1 = 0;

  bool exists() const noexcept { return generation > deleted_generation; }
  // Whether the name must not be used without its definition.
  bool is_protected() const noexcept {
    return exists() &&
           (restricted != 0 || mode > static_cast<std::uint32_t>(wire::GroupMode::best_effort));
  }
  friend bool operator==(const NameRecord&, const NameRecord&) = default;
};

// Compares two records of an existing name: whether `a` has the later mode and access list.
bool is_later(const NameRecord& a, const NameRecord& b) noexcept;
NameRecord merged(const NameRecord& a, const NameRecord& b) noexcept;

class CreatedNames {
 public:
  static constexpr unsigned bucket_bits = 10;
  static constexpr std::size_t bucket_count = std::size_t{1} << bucket_bits;
  // These limits apply to each bucket. Beyond them, the oldest deletions are forgotten, and
  // creations are refused.
  static constexpr std::size_t deletions_max = 256;
  static constexpr std::size_t records_max = 4096;

  static std::size_t bucket_of(std::uint64_t hash) noexcept { return hash >> (64 - bucket_bits); }

  const NameRecord* find(const NameKey& key) const;
  // Whether any name with this hash is NameRecord::is_protected().
  bool protects(std::uint64_t hash) const;
  // Returns 0 unless a name with this hash is NameRecord::restricted. The value changes with its
  // access list.
  std::uint64_t restriction_of(std::uint64_t hash) const;
  bool protects_any() const noexcept { return protected_ != 0; }
  // Returns whether the table has changed.
  bool merge(const NameRecord& record);

  std::size_t size() const noexcept { return size_; }
  std::span<const NameRecord> records(std::size_t bucket) const;
  // The leading bits of a checksum are the bucket's number. An empty bucket has the checksum 0.
  std::uint64_t checksum(std::size_t bucket) const;
  std::uint64_t digest() const noexcept { return digest_; }

 private:
  struct Bucket {
    std::vector<NameRecord> records;  // They are sorted by key.
    std::uint64_t sum = 0;
  };

  std::span<const NameRecord> with_hash(std::uint64_t hash) const;
  void count(Bucket& bucket, const NameRecord& record, int sign) noexcept;
  void forget_oldest_deletion(Bucket& bucket);

  std::vector<Bucket> buckets_;  // They are allocated with the first record.
  std::size_t size_ = 0;
  std::size_t protected_ = 0;
  std::uint64_t digest_ = 0;
};

}  // namespace canopy::interest
