#include "storage/store/rocks_batch.hpp"

#include <memory>
#include <set>

#include <fmt/format.h>
#include <gtest/gtest.h>

#include "base/random.hpp"
#include "storage/store/erased_ranges.hpp"
#include "storage/store/scratch_directory.hpp"

namespace canopy::store {
namespace {

TEST(RocksBatch, ErasesExactlyTheRangeAndAvoidsTombstonesForShortOnes) {
  const ScratchDirectory directory;
  rocksdb::Options options;
  options.create_if_missing = true;
  rocksdb::DB* opened = nullptr;
  ASSERT_TRUE(rocksdb::DB::Open(options, directory.path(), &opened).ok());
  const std::unique_ptr<rocksdb::DB> db(opened);
  Batch batch;
  const auto write = [&] {
    RocksBatch translated = translate_batch(batch, *db);
    EXPECT_TRUE(db->Write({}, &translated.writes).ok());
    batch.clear();
    return translated.range_tombstones;
  };
  Random random(1);
  for (int round = 100; round < 400; ++round) {
    const std::string first = fmt::format("{}a", round);
    const std::string last = fmt::format("{}b", round);
    const std::uint64_t stored = round % 10 == 0 ? 100 : random.next() % 3;
    const std::uint64_t in_batch = random.next() % 3;
    const bool retired = random.chance(0.5);
    for (std::uint64_t i = 0; i < stored; ++i) batch.put(first + std::to_string(i), "x");
    write();
    for (std::uint64_t i = 0; i < in_batch; ++i) batch.put(first + std::string(i, '0'), "x");
    batch.put(last, "kept");
    if (retired)
      batch.retire_range(first, last);
    else
      batch.erase_range(first, last);
    const bool needs_tombstone = retired ? stored == 100 : stored + in_batch > 0;
    EXPECT_EQ(write(), needs_tombstone ? 1U : 0U) << round;
    const std::unique_ptr<rocksdb::Iterator> entry(db->NewIterator({}));
    entry->Seek(first);
    ASSERT_TRUE(entry->Valid());
    EXPECT_EQ(entry->key().ToString(), last);
  }
}

TEST(ErasedRanges, CoverEveryKeyBeyondTheirBound) {
  ErasedRanges ranges;
  Random random(1);
  std::set<std::string> keys;
  while (keys.size() < 2000) {
    const std::string& key = *keys.insert(std::to_string(random.next())).first;
    ranges.add(key, key);
  }
  for (const std::string& key : keys) EXPECT_TRUE(ranges.overlaps(key, key)) << key;
  EXPECT_FALSE(ranges.overlaps("a", "z"));
}

}  // namespace
}  // namespace canopy::store
