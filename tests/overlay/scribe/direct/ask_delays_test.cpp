#include "overlay/scribe/direct/ask_delays.hpp"

#include <gtest/gtest.h>

namespace canopy::scribe::direct {
namespace {

TEST(AskDelays, DoubleUpToSixteenHeartbeats) {
  const Duration beat = std::chrono::seconds(1);
  const Id group;
  const MonoTime now{};
  AskDelays delays;
  EXPECT_FALSE(delays.is_delayed(group, now));
  for (const int half_beats : {1, 2, 4, 8, 16, 32, 32}) {
    delays.start(group, now, beat);
    const MonoTime until = now + half_beats * beat / 2;
    EXPECT_TRUE(delays.is_delayed(group, until - Duration(1)));
    EXPECT_FALSE(delays.is_delayed(group, until));
  }
}

TEST(AskDelays, StartAgainOnceTheGroupIsForgotten) {
  const Duration beat = std::chrono::seconds(1);
  const Id group;
  AskDelays delays;
  delays.start(group, MonoTime{}, beat);
  delays.forget_old(MonoTime{} + 10 * beat, beat);
  EXPECT_EQ(delays.size(), 1U);

  const MonoTime afterwards = MonoTime{} + 11 * beat;
  delays.forget_old(afterwards, beat);
  EXPECT_TRUE(delays.empty());
  delays.start(group, afterwards, beat);
  EXPECT_FALSE(delays.is_delayed(group, afterwards + beat / 2));
}

}  // namespace
}  // namespace canopy::scribe::direct
