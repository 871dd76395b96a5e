#include "storage/store/rocks_batch.hpp"

#include <memory>
#include <set>

#include <fmt/format.h>
#include <gtest/gtest.h>
#include <rocksdb/env.h>

#include "base/random.hpp"
#include "storage/store/erased_ranges.hpp"
#include "storage/store/noise.hpp"
#include "storage/store/rocks_layout.hpp"
#include "support/scratch_directory.hpp"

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

TEST(RocksBatch, TheTombstoneOfAFamilyDoesNotSpanTheFamilyBeforeIt) {
  for (const bool retired : {false, true}) {
    const ScratchDirectory directory;
    rocksdb::Options options;
    options.create_if_missing = true;
    options.disable_auto_compactions = true;
    configure_layout(options, 0);
    rocksdb::DB* opened = nullptr;
    ASSERT_TRUE(rocksdb::DB::Open(options, directory.path(), &opened).ok());
    const std::unique_ptr<rocksdb::DB> db(opened);
    const auto flush_to_level = [&](const Batch& batch, int level) {
      RocksBatch translated = translate_batch(batch, *db);
      EXPECT_TRUE(db->Write({}, &translated.writes).ok());
      EXPECT_TRUE(db->Flush({}).ok());
      rocksdb::ColumnFamilyMetaData files;
      db->GetColumnFamilyMetaData(&files);
      EXPECT_TRUE(db->CompactFiles({}, {files.levels[0].files.at(0).name}, level).ok());
      rocksdb::ColumnFamilyMetaData compacted;
      db->GetColumnFamilyMetaData(&compacted);
      return compacted.levels.at(static_cast<std::size_t>(level)).files;
    };
    Batch batch;
    for (const char* key : {"m00000001a", "m00000001b", "m00000002a", "m00000002b"})
      batch.put(key, noise(1 << 20, 1));
    flush_to_level(batch, 3);
    batch.clear();
    batch.put("k", "x");
    if (retired)
      batch.retire_range("m00000002", "m00000003");
    else
      batch.erase_range("m00000002", "m00000003");
    const auto files = flush_to_level(batch, 1);
    ASSERT_EQ(files.size(), 2U);
    EXPECT_EQ(files[0].largestkey, "k");
    EXPECT_EQ(files[1].smallestkey, "m00000002a");
  }
}

TEST(RocksBatch, ErasedFamiliesStayErasedThroughCompactions) {
  const ScratchDirectory directory;
  rocksdb::Options options;
  options.create_if_missing = true;
  options.level0_file_num_compaction_trigger = 2;
  options.max_bytes_for_level_base = 2048;
  options.max_bytes_for_level_multiplier = 2;
  rocksdb::DB* opened = nullptr;
  ASSERT_TRUE(rocksdb::DB::Open(options, directory.path(), &opened).ok());
  const std::unique_ptr<rocksdb::DB> db(opened);
  Random random(1);
  std::set<std::string> model;
  for (int round = 0; round < 1500; ++round) {
    Batch batch;
    for (int step = 0; step < 6; ++step) {
      const std::string family = fmt::format("m0000000{}", random.next() % 3);
      const bool put_once = random.chance(0.5);
      const std::string key = fmt::format("{}{}{}", family, random.next() % 4, put_once);
      if (random.chance(0.05)) {
        batch.erase_range(family, family + "z");
        std::erase_if(model, [&](const std::string& one) { return one.starts_with(family); });
      } else if (!model.contains(key) || (!put_once && random.chance(0.5))) {
        batch.put(key, "x");
        model.insert(key);
      } else {
        put_once ? batch.erase_put_once(key) : batch.erase(key);
        model.erase(key);
      }
    }
    RocksBatch translated = translate_batch(batch, *db);
    ASSERT_TRUE(db->Write({}, &translated.writes).ok()) << round;
    ASSERT_TRUE(random.chance(0.9) || db->Flush({}).ok()) << round;
    std::set<std::string> stored;
    const std::unique_ptr<rocksdb::Iterator> entry(db->NewIterator({}));
    for (entry->SeekToFirst(); entry->Valid(); entry->Next())
      stored.insert(entry->key().ToString());
    ASSERT_EQ(stored, model) << round;
  }
  EXPECT_TRUE(db->CompactRange({}, nullptr, nullptr).ok());
}

// Each write to the key gets a level of its own, and adjacent levels are merged in every order.
TEST(RocksBatch, AnOverwrittenFirstKeyStaysErasedInAnyOrderOfCompactions) {
  const std::string key = "m00000001a";
  for (const std::string_view history : {"pppr", "pdpr", "prpr", "pspr", "pRpR"}) {
    std::vector<std::size_t> order{1, 2, 3};
    do {
      const std::unique_ptr<rocksdb::Env> memory(rocksdb::NewMemEnv(rocksdb::Env::Default()));
      rocksdb::Options options;
      options.env = memory.get();
      options.create_if_missing = options.disable_auto_compactions = true;
      options.max_file_opening_threads = 1;
      rocksdb::DB* opened = nullptr;
      ASSERT_TRUE(rocksdb::DB::Open(options, "/store", &opened).ok());
      const std::unique_ptr<rocksdb::DB> db(opened);
      const auto merge = [&](std::size_t from, std::size_t to) {
        rocksdb::ColumnFamilyMetaData stored;
        db->GetColumnFamilyMetaData(&stored);
        for (const auto& file : stored.levels.at(from).files)
          EXPECT_TRUE(db->CompactFiles({}, {file.name}, static_cast<int>(to)).ok());
      };
      std::set<std::size_t> levels;
      for (const char step : history) {
        Batch batch;
        if (step == 'p') batch.put(key, "x");
        if (step == 'd') batch.erase(key);
        if (step == 's') batch.erase_put_once(key);
        const bool is_range = step == 'r' || step == 'R';
        const bool put_once = step == 'R' || history == "pspr";
        if (is_range) batch.erase_range("m00000001", "m00000002", put_once);
        RocksBatch translated = translate_batch(batch, *db);
        if (is_range) {
          ASSERT_EQ(translated.writes.HasSingleDelete(), put_once);
          ASSERT_EQ(translated.writes.HasDelete(), !put_once);
        }
        ASSERT_TRUE(db->Write({}, &translated.writes).ok() && db->Flush({}).ok());
        merge(0, *levels.insert(history.size() - levels.size()).first);
      }
      for (const std::size_t level : order) {
        merge(level, *levels.erase(levels.find(level)));
        std::string value;
        EXPECT_TRUE(db->Get({}, key, &value).IsNotFound()) << history;
      }
    } while (std::next_permutation(order.begin(), order.end()));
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
