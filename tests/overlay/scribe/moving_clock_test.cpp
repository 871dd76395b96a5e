// A real clock advances during a tick. Work that is due must still be done in that tick, because
// the peer otherwise wakes up again at once, and does so forever.
#include <gtest/gtest.h>

#include "overlay/scribe/mini_net.hpp"

namespace canopy::scribe::test {
namespace {

// The parameter is the time between two readings of the clock, in microseconds.
class MovingClock : public testing::TestWithParam<int> {
 protected:
  void SetUp() override { net.clock_step = Duration(GetParam()); }

  void expect_no_busy_loop(Duration span) {
    for (Box* box : net.live()) box->ticks = 0;
    net.run_for(span);
    for (const Box* box : net.live()) EXPECT_LT(box->ticks, span / 20ms);
  }

  MiniNet net{3};
};

TEST_P(MovingClock, EmptyGroupsBeyondTheLimitAreEvicted) {
  net.config.scribe.empty_groups_max = 10;
  net.build(1);
  Box& root = *net.live().front();
  for (unsigned n = 0; n < 400; ++n) {
    const wire::GroupName name{"session." + std::to_string(n), "ann"};
    ASSERT_FALSE(net.join(root.ref, name));
    root.scribe().leave(group_id(name, 160));
  }
  net.run_for(1s);
  EXPECT_EQ(root.scribe().group_count(), 10U);
  expect_no_busy_loop(1s);
}

TEST_P(MovingClock, NewNeighborsAreAskedForALease) {
  net.build(4);
  expect_no_busy_loop(2s);
  EXPECT_GT(net.sent("Heartbeat"), 0U);
}

TEST_P(MovingClock, AGroupSurvivesAJoinAndTheFailureOfItsRoot) {
  net.build(6);
  for (const Box* box : net.live()) ASSERT_FALSE(net.join(box->ref, prices));
  const PeerRef added = net.begin_add("late").ref;
  expect_no_busy_loop(5s);
  ASSERT_FALSE(net.join(added, prices));
  net.kill(net.closest_live(group_id(prices, 160)));
  expect_no_busy_loop(20s);
  net.shout(net.live().front()->ref, prices, "afterwards");
  expect_no_busy_loop(2s);
  for (const Box* box : net.live()) EXPECT_EQ(box->count("afterwards"), 1U);
}

INSTANTIATE_TEST_SUITE_P(Steps, MovingClock, testing::Values(0, 1, 10));

}  // namespace
}  // namespace canopy::scribe::test
