#include "overlay/peer/subscriptions/read_position.hpp"

#include <gtest/gtest.h>

namespace canopy::detail {
namespace {

TEST(ReadPosition, ARunMovesItToItsEndButTheLastMessageDoesNot) {
  ReadPosition position;
  Message first;
  first.epoch = 7;
  first.position = 11;
  position.pass_messages(first, 3);
  EXPECT_EQ(position.get(), (StreamPosition{7, 13}));
  first.last = true;
  position.pass_messages(first, 1);
  EXPECT_EQ(position.get(), (StreamPosition{7, 13}));
}

TEST(ReadPosition, OnlyANoticeWithAPositionMovesIt) {
  ReadPosition position;
  position.pass_notice(Gap{7, 1, 4}, {});
  position.pass_notice(Gap{7, 5, 0}, {});
  EXPECT_EQ(position.get(), (StreamPosition{7, 4}));
  position.pass_notice(Lost{}, {7, 2});
  EXPECT_EQ(position.get(), (StreamPosition{7, 2}));
}

TEST(ReadPosition, MarksCountOnlyOnceACursorIsKept) {
  const wire::CursorMark begin{wire::CursorMark::begins, 0, WallTime(std::chrono::hours(1)), true};
  ReadPosition position;
  position.pass_mark(begin);
  EXPECT_EQ(position.encode_cursor(), "");
  position.keep_cursor({});
  position.pass_mark(begin);
  EXPECT_NE(position.encode_cursor(), "");
}

}  // namespace
}  // namespace canopy::detail
