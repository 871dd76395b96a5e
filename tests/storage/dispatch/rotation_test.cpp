#include <gtest/gtest.h>

#include "storage/dispatch/shard_layouts.hpp"

namespace canopy::routing {
namespace {

// The number of calls that each of four shards gets, and how often the shard changes.
std::pair<std::vector<int>, int> rotate(int calls, Duration interval) {
  Rotation rotation;
  std::vector<int> counts(4);
  int changes = 0;
  MonoTime now = MonoTime() + std::chrono::seconds(1);
  std::uint64_t previous = 0;
  for (int call = 0; call < calls; ++call, now += interval) {
    const std::uint64_t turn = rotation.next(now);
    ++counts[turn % counts.size()];
    changes += std::exchange(previous, turn) != turn ? 1 : 0;
  }
  return {counts, changes};
}

TEST(Rotation, CallsOfABurstShareAShardButAllShardsGetTheirTurn) {
  EXPECT_EQ(rotate(256, std::chrono::milliseconds(1)), std::pair(std::vector(4, 64), 8));
}

TEST(Rotation, OccasionalCallsEachTakeTheNextShard) {
  EXPECT_EQ(rotate(8, std::chrono::milliseconds(5)), std::pair(std::vector(4, 2), 8));
}

}  // namespace
}  // namespace canopy::routing
