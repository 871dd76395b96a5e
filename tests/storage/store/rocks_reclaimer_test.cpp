#include "storage/store/rocks_reclaimer.hpp"

#include <functional>
#include <future>

#include <gtest/gtest.h>
#include <rocksdb/utilities/stackable_db.h>

#include "storage/store/noise.hpp"
#include "support/scratch_directory.hpp"

namespace canopy::store {
namespace {

// Reports the reclaimer's reads and compactions, on the reclaimer's thread.
struct ObservedDatabase : rocksdb::StackableDB {
  using StackableDB::CompactRange;
  using StackableDB::NewIterator;
  using StackableDB::StackableDB;

  rocksdb::Iterator* NewIterator(const rocksdb::ReadOptions& options,
                                 rocksdb::ColumnFamilyHandle* family) override {
    rocksdb::Iterator* snapshot = db_->NewIterator(options, family);
    on_read();
    return snapshot;
  }

  rocksdb::Status CompactRange(const rocksdb::CompactRangeOptions& options,
                               rocksdb::ColumnFamilyHandle* family, const rocksdb::Slice* first,
                               const rocksdb::Slice* last) override {
    compacts.set_value();
    return db_->CompactRange(options, family, first, last);
  }

  std::function<void()> on_read;
  std::promise<void> compacts;
};

TEST(RocksReclaimerTest, ASlowSearchAfterAShortageDoesNotDelayAPurge) {
  const ScratchDirectory directory;
  rocksdb::Options options;
  options.create_if_missing = true;
  rocksdb::DB* opened = nullptr;
  ASSERT_TRUE(rocksdb::DB::Open(options, directory.path(), &opened).ok());
  ObservedDatabase database(opened);
  ASSERT_TRUE(opened->Put({}, "a", noise(1 << 20, 1)).ok());
  ASSERT_TRUE(opened->Flush({}).ok());
  const std::future<void> compaction = database.compacts.get_future();

  RocksReclaimer::Clock::time_point time;
  RocksReclaimer reclaimer(database, [&time] { return time; });
  database.on_read = [&, reads = 0]() mutable {
    ++reads;
    if (reads == 1) {  // A second shortage is over before its pass begins.
      for (const bool low : {false, true, false}) reclaimer.set_space_low(low);
    } else if (reads == 2) {
      EXPECT_TRUE(opened->DeleteRange({}, opened->DefaultColumnFamily(), "a", "b").ok());
      Batch purge;
      purge.erase_range("a", "b");
      reclaimer.note_erasures(purge, true);
      time += std::chrono::hours(1);
    }
  };
  reclaimer.set_space_low(true);
  EXPECT_EQ(compaction.wait_for(std::chrono::seconds(40)), std::future_status::ready);
}

}  // namespace
}  // namespace canopy::store
