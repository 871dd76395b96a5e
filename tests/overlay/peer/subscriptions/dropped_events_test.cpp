#include "overlay/peer/subscriptions/dropped_events.hpp"

#include <gtest/gtest.h>

namespace canopy::detail {
namespace {

TEST(DroppedEvents, AReportCountsAsTheMessagesThatItStandsFor) {
  DroppedEvents dropped;
  EXPECT_EQ(dropped.add_event(Message{}), 1U);
  EXPECT_EQ(dropped.add_event(Gap{7, 11, 14}), 4U);
  EXPECT_EQ(dropped.add_event(Lost{3}), 3U);
  EXPECT_EQ(dropped.add_event(Gap{7, 0, 20, LossCause::not_subscribed}), 0U);  // only a skip
  const Lost report = dropped.take_report();
  EXPECT_EQ(report.count, 8U);
  EXPECT_EQ(report.cause, LossCause::slow_subscriber);
  EXPECT_TRUE(dropped.empty());
}

TEST(DroppedEvents, ReportsOfUnknownSizeBecomeOneThatComesFirst) {
  DroppedEvents dropped;
  dropped.add(5);
  EXPECT_EQ(dropped.add_event(Lost{0, true, LossCause::congestion}), 1U);
  EXPECT_EQ(dropped.add_event(Gap{7, 3, 0, LossCause::root_change}), 0U);
  const Lost unknown = dropped.take_report();
  EXPECT_EQ(unknown.count, 0U);
  EXPECT_EQ(unknown.cause, LossCause::root_change);
  EXPECT_EQ(dropped.take_report().count, 5U);
  EXPECT_TRUE(dropped.empty());
}

TEST(DroppedEvents, TheLatestMarkOfEachStreamFollowsTheReport) {
  DroppedEvents dropped;
  dropped.add(3);
  dropped.note_mark({.stream = 10, .index = 1});
  dropped.note_mark({.stream = 10, .index = 2});
  dropped.note_mark({.stream = wire::CursorMark::not_kept});
  EXPECT_FALSE(dropped.take_marks());
  dropped.take_report();
  const auto marks = dropped.take_marks();
  ASSERT_TRUE(marks);
  EXPECT_EQ(marks->size(), 1U);
  EXPECT_EQ(marks->at(10).index, 2U);
  EXPECT_FALSE(dropped.take_marks());
}

}  // namespace
}  // namespace canopy::detail
