#include "storage/store/rocks_layout.hpp"

#include <gtest/gtest.h>
#include <rocksdb/sst_partitioner.h>

namespace canopy::store {
namespace {

class RocksLayoutTest : public testing::Test {
 protected:
  using Keys = std::vector<std::string>;

  RocksLayoutTest() { configure_layout(options_, 0); }

  // Returns the first key of each file. A key that ends in '+' has a value of 1 MiB.
  Keys compact(const Keys& keys) const {
    const auto partitioner = options_.sst_partitioner_factory->CreatePartitioner({});
    Keys files{keys.front()};
    std::uint64_t size = 0;
    for (std::size_t i = 1; i < keys.size(); ++i) {
      size += keys[i - 1].ends_with('+') ? 1 << 20 : 100;
      const rocksdb::Slice previous(keys[i - 1]);
      const rocksdb::Slice key(keys[i]);
      if (partitioner->ShouldPartition({previous, key, size}) == rocksdb::kNotRequired) continue;
      files.push_back(keys[i]);
      size = 0;
    }
    return files;
  }

 private:
  rocksdb::Options options_;
};

TEST_F(RocksLayoutTest, SmallQueuesShareOneFilePerTable) {
  const Keys keys{"e00000001h", "e00000001m1", "e00000002h", "k", "k", "m00000003a", "m00000004a"};
  for (int round = 0; round < 2; ++round)
    EXPECT_EQ(compact(keys), (Keys{"e00000001h", "k", "m00000003a"}));
}

TEST_F(RocksLayoutTest, NewMessagesOfALargeLogShareNoFileWithItsOtherRecords) {
  compact({"e00000001h", "e00000001m1+", "e00000001m2+", "e00000001t1"});
  EXPECT_EQ(compact({"e00000001h", "e00000001m3+", "e00000001m4+", "e00000001t3"}),
            (Keys{"e00000001h", "e00000001m3+", "e00000001t3"}));
}

TEST_F(RocksLayoutTest, ABacklogSharesNoFileWithTheSmallQueueBeforeIt) {
  compact({"m00000001a", "m00000002a+", "m00000002b+"});
  EXPECT_EQ(compact({"m00000001b", "m00000002c+", "m00000002d+"}),
            (Keys{"m00000001b", "m00000002c+"}));
}

}  // namespace
}  // namespace canopy::store
