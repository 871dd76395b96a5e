#include "overlay/peer/subscriptions/backpressure.hpp"

#include <gtest/gtest.h>

namespace canopy::detail {
namespace {

TEST(Backpressure, ARefusedSourceGoesOnOnceWhenTheQueueIsHalfEmpty) {
  Backpressure pressure;
  pressure.await_half_empty();
  EXPECT_FALSE(pressure.relieve(/*is_half_empty=*/false, /*is_full=*/false));
  EXPECT_TRUE(pressure.relieve(/*is_half_empty=*/true, /*is_full=*/false));
  EXPECT_FALSE(pressure.relieve(/*is_half_empty=*/true, /*is_full=*/false));
}

TEST(Backpressure, PublishersGoOnAsSoonAsTheQueueIsNotFull) {
  Backpressure pressure;
  pressure.note_sample(true);
  pressure.await_half_empty();
  EXPECT_FALSE(pressure.relieve(/*is_half_empty=*/false, /*is_full=*/true));
  EXPECT_TRUE(pressure.relieve(/*is_half_empty=*/false, /*is_full=*/false));
  EXPECT_FALSE(pressure.is_awaited());
}

TEST(Backpressure, OnlyTheLatestSampleCounts) {
  Backpressure pressure;
  pressure.note_sample(true);
  pressure.note_sample(false);
  EXPECT_FALSE(pressure.is_awaited());
}

TEST(Backpressure, AnOverflowAndAWaitForRoomAreEachTakenOnce) {
  Backpressure pressure;
  pressure.note_overflow();
  pressure.await_any_room();
  EXPECT_TRUE(pressure.take_overflow());
  EXPECT_FALSE(pressure.take_overflow());
  EXPECT_TRUE(pressure.take_room_wait());
  EXPECT_FALSE(pressure.take_room_wait());
}

}  // namespace
}  // namespace canopy::detail
