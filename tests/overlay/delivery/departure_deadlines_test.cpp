#include "overlay/delivery/departure_deadlines.hpp"

#include <gtest/gtest.h>

namespace canopy::delivery {
namespace {

using namespace std::chrono_literals;

TEST(DepartureDeadlines, MoveTogetherBeforeTheTransfer) {
  DepartureDeadlines deadlines;
  deadlines.start({}, 3s, 1s);
  EXPECT_TRUE(deadlines.transfer_at() == MonoTime() + 1s);
  deadlines.note_progress({}, 10'000);
  EXPECT_TRUE(deadlines.transfer_at() == MonoTime() + 1600ms);
  EXPECT_TRUE(deadlines.close_at() == MonoTime() + 3600ms);
}

TEST(DepartureDeadlines, LetATransferTakeAtMostTwentyTimesAsLong) {
  DepartureDeadlines deadlines;
  deadlines.start({}, 3s, 1s);
  deadlines.begin_transfer();
  deadlines.note_progress(MonoTime() + 2s, 1);
  EXPECT_TRUE(deadlines.close_at() == MonoTime() + 5s);
  deadlines.note_progress(MonoTime() + 59s, 1);
  EXPECT_TRUE(deadlines.close_at() == MonoTime() + 60s);
  EXPECT_TRUE(deadlines.transfer_at() == never);
}

}  // namespace
}  // namespace canopy::delivery
