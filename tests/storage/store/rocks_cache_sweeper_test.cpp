#include "storage/store/rocks_cache_sweeper.hpp"

#include <gtest/gtest.h>
#include <rocksdb/cache.h>
#include <rocksdb/db.h>
#include <rocksdb/env.h>
#include <rocksdb/table.h>

namespace canopy::store {
namespace {

class CacheSweeperTest : public testing::Test {
 protected:
  using Store = std::unique_ptr<rocksdb::DB>;

  // Returns a store whose values of 1 MiB each are all in the shared cache.
  Store cached_store(const std::string& name, int values) {
    rocksdb::BlockBasedTableOptions table;
    table.block_cache = cache_;
    rocksdb::Options options;
    options.env = env_.get();
    options.create_if_missing = true;
    options.table_factory.reset(rocksdb::NewBlockBasedTableFactory(table));
    options.listeners.push_back(std::make_shared<CacheSweeper>(options));
    rocksdb::DB* db = nullptr;
    EXPECT_TRUE(rocksdb::DB::Open(options, name, &db).ok());
    std::string value(1 << 20, 'v');
    for (int i = 0; i < values; ++i) db->Put({}, std::to_string(i), value);
    db->Flush({});
    db->PauseBackgroundWork();  // waits for the listener
    db->ContinueBackgroundWork();
    for (int i = 0; i < values; ++i) db->Get({}, std::to_string(i), &value);
    return Store(db);
  }

  static std::uint64_t cached_mib_after_erasing(rocksdb::DB& db, int values) {
    for (int i = 0; i < values; ++i) db.Delete({}, std::to_string(i));
    db.CompactRange({}, nullptr, nullptr);
    std::uint64_t bytes = 0;
    db.GetIntProperty(rocksdb::DB::Properties::kBlockCacheUsage, &bytes);
    return bytes >> 20;
  }

 private:
  const std::unique_ptr<rocksdb::Env> env_{rocksdb::NewMemEnv(rocksdb::Env::Default())};
  const std::shared_ptr<rocksdb::Cache> cache_ = rocksdb::NewLRUCache(64 << 20, 0);
};

TEST_F(CacheSweeperTest, EmptiesTheCacheOnceMuchOfItsDataIsGone) {
  const Store store = cached_store("/a", 10);
  EXPECT_EQ(cached_mib_after_erasing(*store, 3), 10U);
  EXPECT_EQ(cached_mib_after_erasing(*store, 4), 0U);
}

TEST_F(CacheSweeperTest, ADrainedStoreSparesTheBacklogOfAnother) {
  const Store backlog = cached_store("/a", 12);
  const Store drained = cached_store("/b", 5);
  EXPECT_GE(cached_mib_after_erasing(*drained, 5), 12U);
}

}  // namespace
}  // namespace canopy::store
