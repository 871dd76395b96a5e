#include "overlay/channel/unreported_losses.hpp"

#include <gtest/gtest.h>

namespace canopy::channel {
namespace {

TEST(UnreportedLosses, AnUncertainLossIsReportedWithoutACount) {
  UnreportedLosses losses;
  losses.note_missed(1, false);
  EXPECT_TRUE(losses.may_have_missed());
  EXPECT_FALSE(losses.has_certain_loss());

  interest::pb::Frame frame;
  losses.report(7, false, frame);
  ASSERT_EQ(frame.missed().filters_size(), 1);
  EXPECT_EQ(frame.missed().filters(0), 7U);
  EXPECT_EQ(frame.missed().dropped_size(), 0);
}

TEST(UnreportedLosses, EachCauseIsCountedSeparatelyAndReportedOnce) {
  UnreportedLosses losses;
  losses.note_missed(2, true);
  losses.note_overrun(1);

  interest::pb::Frame frame;
  losses.report(7, false, frame);
  ASSERT_EQ(frame.missed().dropped_size(), 2);
  EXPECT_TRUE(frame.missed().dropped(0).congestion());
  EXPECT_EQ(frame.missed().dropped(0).count(), 1U);
  EXPECT_FALSE(frame.missed().dropped(1).congestion());
  EXPECT_EQ(frame.missed().dropped(1).count(), 2U);

  interest::pb::Frame next;
  losses.report(7, false, next);
  EXPECT_FALSE(next.has_missed());
}

TEST(UnreportedLosses, WhatAFormerMemberHasMissedIsForgotten) {
  UnreportedLosses losses;
  losses.note_missed(1, true);
  interest::pb::Frame frame;
  losses.report(7, true, frame);
  EXPECT_FALSE(frame.has_missed());
  EXPECT_FALSE(losses.may_have_missed());
}

}  // namespace
}  // namespace canopy::channel
