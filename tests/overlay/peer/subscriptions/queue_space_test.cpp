#include "overlay/peer/subscriptions/queue_space.hpp"

#include <gtest/gtest.h>

namespace canopy::detail {
namespace {

TEST(QueueSpace, BothBoundsApply) {
  const QueueBounds bounds{.messages_max = 4, .bytes_max = 100};
  QueueSpace space;
  space.occupy(bounds, 60, 3);
  EXPECT_TRUE(space.fits(bounds, 40, 1));
  EXPECT_FALSE(space.fits(bounds, 41, 1));
  EXPECT_FALSE(space.fits(bounds, 1, 2));
  EXPECT_FALSE(space.is_half_empty(bounds));
  space.release(bounds, 10, 1);
  EXPECT_TRUE(space.is_half_empty(bounds));
  EXPECT_EQ(space.free_events(bounds), 2U);
}

TEST(QueueSpace, OnlyAPacedQueueOvershoots) {
  const QueueBounds bounds{.messages_max = 1, .bytes_max = 100};
  constexpr std::size_t overshoot = QueueSpace::default_overshoot_bytes;
  QueueSpace space;
  space.occupy(bounds, 100, 1);
  EXPECT_FALSE(space.accepts(bounds, 1, 1));
  space.set_paced(true);
  EXPECT_TRUE(space.accepts(bounds, overshoot, 1000));
  EXPECT_FALSE(space.accepts(bounds, overshoot + 1, 1));
  space.allow_overshoot(2 * overshoot);
  EXPECT_TRUE(space.accepts(bounds, 2 * overshoot, 1));
}

TEST(QueueSpace, QueuesCompeteForASharedRoom) {
  std::atomic<std::size_t> room = 0;
  const QueueBounds bounds{10, 1000, &room, 100};
  QueueSpace one;
  QueueSpace other;
  one.occupy(bounds, 130, 1);
  EXPECT_FALSE(other.fits(bounds, 1, 1));
  EXPECT_EQ(other.excess_bytes(bounds), 30U);
  one.release_all(bounds);
  EXPECT_EQ(room.load(), 0U);
  EXPECT_TRUE(other.fits(bounds, 100, 1));
}

TEST(QueueSpace, AReaderOfALogChargesAtMostAQuarterOfTheRoom) {
  std::atomic<std::size_t> room = 0;
  const QueueBounds bounds{10, 1000, &room, 100, true};
  QueueSpace space;
  space.occupy(bounds, 20, 1);
  space.occupy(bounds, 50, 1);
  EXPECT_EQ(room.load(), 20U);
  space.release(bounds, 20, 1);
  EXPECT_EQ(room.load(), 20U);
  space.release(bounds, 50, 1);
  EXPECT_EQ(room.load(), 0U);
}

TEST(QueueSpace, ARunLosesOnlyItsExcess) {
  const QueueBounds bounds{.messages_max = 8, .bytes_max = 1000};
  QueueSpace space;
  space.occupy(bounds, 1000, 10);
  EXPECT_EQ(space.excess_in_run(bounds, 1000, 10), 2U);
  space.occupy(bounds, 500, 1);
  EXPECT_EQ(space.excess_in_run(bounds, 1000, 10), 5U);
}

TEST(QueueSpace, ExtraBytesHaveALimitOfTheirOwn) {
  QueueSpace space;
  space.occupy_extra(QueueSpace::extra_bytes_max);
  EXPECT_FALSE(space.has_extra_room());
  EXPECT_TRUE(space.fits({.messages_max = 1, .bytes_max = 1}, 1, 1));
  space.release_extra(1);
  EXPECT_TRUE(space.has_extra_room());
}

}  // namespace
}  // namespace canopy::detail
