#include "overlay/scribe/tree/join_window.hpp"

#include <string>

#include <gtest/gtest.h>

#include "overlay/scribe/cast.hpp"

namespace canopy::scribe {
namespace {

TEST(JoinWindow, AnAnswerOrTheTimeMakesRoomForTheLongestWaiting) {
  const auto id = [](std::size_t number) { return Id::hash_of(std::to_string(number)); };
  constexpr std::size_t full = JoinWindow::joins_max;
  JoinWindow window;
  for (std::size_t n = 0; n < full; ++n) ASSERT_TRUE(window.enter(id(n), start));
  for (int n = 0; n < 3; ++n)
    EXPECT_FALSE(window.enter(id(full + static_cast<std::size_t>(n)), start + Duration(n)));
  const MonoTime now = start + Duration(3);
  EXPECT_TRUE(window.take_ready(now).empty());
  EXPECT_EQ(window.next_deadline(), start + JoinWindow::stay_max);

  window.leave(id(0));
  EXPECT_EQ(window.take_ready(now), std::vector{id(full)});
  EXPECT_TRUE(window.enter(id(full), now));

  window.leave(id(full + 1));
  EXPECT_EQ(window.take_ready(start + JoinWindow::stay_max), std::vector{id(full + 2)});
  EXPECT_EQ(window.next_deadline(), never);
}

}  // namespace
}  // namespace canopy::scribe
