#include "overlay/interest/created_names.hpp"

#include <gtest/gtest.h>

#include "base/random.hpp"

namespace canopy::interest {
namespace {

constexpr auto durable_mode = static_cast<std::uint32_t>(wire::GroupMode::durable);
constexpr auto best_effort_mode = static_cast<std::uint32_t>(wire::GroupMode::best_effort);

NameRecord random_record(Random& random) {
  const auto below = [&](std::uint32_t end) {
    return static_cast<std::uint32_t>(random.below(end));
  };
  NameRecord record{{std::uint64_t{below(3)} << 62, below(2)}, 1 + below(4)};
  record.deleted_generation = below(record.generation + 1);
  record.revision = 1 + below(3);
  if (!record.exists()) return record;
  record.list_mark = below(3);
  record.mode = 1 + below(3);
  record.restricted = below(2);
  record.unconfirmed = below(2);
  return record;
}

void send_all(const CreatedNames& from, CreatedNames& to) {
  for (std::size_t bucket = 0; bucket < CreatedNames::bucket_count; ++bucket)
    for (const NameRecord& record : from.records(bucket)) to.merge(record);
}

TEST(CreatedNames, OneExchangeMakesAnyTwoTablesEqual) {
  for (std::uint64_t seed = 1; seed <= 100; ++seed) {
    Random random(seed);
    CreatedNames one;
    CreatedNames other;
    for (int step = 0; step < 10; ++step) {
      one.merge(random_record(random));
      other.merge(random_record(random));
    }
    const CreatedNames before = one;
    send_all(other, one);
    send_all(before, other);
    ASSERT_EQ(one.digest(), other.digest()) << seed;
    send_all(one, other);
    ASSERT_EQ(one.digest(), other.digest()) << seed;
    for (std::size_t bucket = 0; bucket < CreatedNames::bucket_count; bucket += 256) {
      ASSERT_TRUE(std::ranges::equal(one.records(bucket), other.records(bucket))) << seed;
      ASSERT_EQ(one.checksum(bucket), other.checksum(bucket)) << seed;
    }
  }
}

TEST(CreatedNames, ADeletionEndsOnlyTheGenerationsUpToItsOwn) {
  CreatedNames names;
  const NameKey key{7, 1};
  const NameRecord first{key, 5, 0, 1, 9, durable_mode, 1};
  EXPECT_TRUE(names.merge(first));
  EXPECT_TRUE(names.protects(key.hash));
  EXPECT_TRUE(names.merge({key, 5, 5}));
  EXPECT_FALSE(names.merge(first));
  EXPECT_FALSE(names.protects_any());
  const NameRecord second{key, 6, 5, 2, 1, best_effort_mode, 0};
  EXPECT_TRUE(names.merge(second));
  EXPECT_FALSE(names.merge(first));
  EXPECT_EQ(*names.find(key), second);
}

TEST(CreatedNames, ANameWithTheSameHashCannotDeleteAnother) {
  CreatedNames names;
  names.merge({{7, 1}, 5, 0, 1, 1, best_effort_mode, 1});
  names.merge({{7, 0}, 9, 9});
  EXPECT_TRUE(names.protects(7));
  EXPECT_TRUE(names.find({7, 1})->exists());
}

TEST(CreatedNames, ABucketKeepsItsLatestDeletions) {
  CreatedNames names;
  names.merge({{0, 0}, 1, 0, 0, 1, durable_mode, 0});
  for (std::uint32_t minute = 1; minute <= CreatedNames::deletions_max + 2; ++minute)
    EXPECT_TRUE(names.merge({{minute, 0}, 1, 1, 0, minute}));
  EXPECT_EQ(names.size(), CreatedNames::deletions_max + 1);
  EXPECT_TRUE(names.protects(0));
  EXPECT_EQ(names.find({2, 0}), nullptr);
  // Otherwise two peers would send each other a forgotten deletion for ever.
  EXPECT_FALSE(names.merge({{2, 0}, 1, 1, 0, 2}));
}

}  // namespace
}  // namespace canopy::interest
