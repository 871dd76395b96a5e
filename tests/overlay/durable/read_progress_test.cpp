#include "overlay/durable/read_progress.hpp"

#include <gtest/gtest.h>

#include "overlay/durable/calls.hpp"

namespace canopy::durable {
namespace {

class ReadProgressTest : public testing::Test {
 protected:
  static Head head_at(std::uint64_t last) {
    Head head;
    head.set_epoch(epoch_min);
    head.set_first(1);
    begin_epoch(head, 1, epoch_min * 1000);
    head.set_last(last);
    return head;
  }

  void multicast(std::uint64_t sequence) {
    const StreamPosition position = position_in(progress.head(), sequence);
    const bool used = progress.continues(position);
    if (used) progress.advance_to(std::max(progress.next(), sequence + 1));
    progress.on_multicast(position, used);
  }

  // An answer with the messages up to `end`, from a log that ends at `last`.
  void fetched(std::uint64_t end, std::uint64_t last) {
    EXPECT_EQ(progress.on_fetched(head_at(last), end != 0), 0U);
    progress.advance_to(std::max(progress.next(), end + 1));
  }

  ReadProgress progress{head_at(0), 1};
};

TEST_F(ReadProgressTest, NothingIsFetchedWhileMulticastsAreContiguous) {
  for (std::uint64_t sequence = 1; sequence <= 10; ++sequence) {
    multicast(sequence);
    progress.tick();
    EXPECT_FALSE(progress.begin_fetch());
  }
  progress.tick();
  EXPECT_TRUE(progress.begin_fetch()) << "the last multicast may have been lost";
}

TEST_F(ReadProgressTest, AReaderStopsFetchingOnceItHasOvertakenTheMulticasts) {
  multicast(2);
  ASSERT_TRUE(progress.begin_fetch());
  fetched(10, 100);
  ASSERT_TRUE(progress.begin_fetch());
  multicast(3);
  fetched(20, 110);
  progress.tick();
  EXPECT_FALSE(progress.begin_fetch());
}

TEST_F(ReadProgressTest, AMulticastThatCameTooEarlyIsFetchedAlthoughLaterOnesAreContiguous) {
  progress.tick();
  ASSERT_TRUE(progress.begin_fetch());
  multicast(2);
  multicast(1);
  fetched(0, 0);
  EXPECT_TRUE(progress.begin_fetch());
}

TEST_F(ReadProgressTest, AStreamThatAnIdleCheckFindsIsLeftToTheMulticastsForOneTick) {
  progress.tick();
  ASSERT_TRUE(progress.begin_fetch());
  EXPECT_TRUE(progress.is_checking());
  fetched(10, 1000);
  EXPECT_FALSE(progress.begin_fetch());
  progress.tick();
  EXPECT_EQ(progress.last_wanted(), 1000U);
  ASSERT_TRUE(progress.begin_fetch());
  EXPECT_FALSE(progress.is_checking());
}

TEST_F(ReadProgressTest, AnIdleTickDoesNotTurnAPollIntoACheck) {
  progress.poll();
  progress.tick();
  ASSERT_TRUE(progress.begin_fetch());
  EXPECT_FALSE(progress.is_checking());
  EXPECT_FALSE(progress.begin_fetch());
}

TEST_F(ReadProgressTest, AMulticastOfAnUnknownEpochIsNotUsed) {
  const StreamPosition foreign{position_in(progress.head(), 1).epoch + 1, 1};
  EXPECT_FALSE(progress.continues(foreign));
  progress.on_multicast(foreign, false);
  EXPECT_TRUE(progress.begin_fetch());
}

TEST_F(ReadProgressTest, ALogThatLacksAnAnnouncedMessageIsReportedOnceAndNotAskedInALoop) {
  multicast(5);
  ASSERT_TRUE(progress.begin_fetch());
  EXPECT_EQ(progress.on_fetched(head_at(0), false), 5U);
  EXPECT_FALSE(progress.begin_fetch());
  progress.tick();
  ASSERT_TRUE(progress.begin_fetch());
  fetched(0, 0);
}

}  // namespace
}  // namespace canopy::durable
