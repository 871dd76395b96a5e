#include "overlay/pastry/round_trips.hpp"

#include <gtest/gtest.h>

#include "overlay/pastry/recorder.hpp"

namespace canopy::pastry::test {
namespace {

class RoundTripsTest : public ::testing::Test, protected Part {
 protected:
  RoundTrips& trips = state.round_trips;
  const PeerRef near = leaf("70");
  const PeerRef far = leaf("90");
};

TEST_F(RoundTripsTest, AFarLeafLengthensWaitsForTheRingAndStrangersButNotForANearPeer) {
  state.measured(near, 100ms);
  EXPECT_EQ(trips.for_operation(), 0s);
  state.measured(far, 600ms);
  EXPECT_EQ(trips.probe_timeout(near), config.probe_timeout);
  EXPECT_EQ(trips.probe_timeout(far), 2s);
  EXPECT_EQ(trips.for_answer(env.peer("33")), 1500ms);
  EXPECT_EQ(trips.for_operation(), 12s);
}

TEST_F(RoundTripsTest, CountOnlyUpToTheLimit) {
  state.measured(far, 1h);
  EXPECT_EQ(trips.probe_timeout(far), 6200ms);
}

TEST_F(RoundTripsTest, ASlowAnswerIsMeasuredAgainAndForgotten) {
  state.measured(far, 900ms);
  EXPECT_EQ(trips.review(state.leaves), far);
  EXPECT_FALSE(trips.review(state.leaves));
  state.measured(far, 1ms);
  env.time += config.heartbeat_interval;
  EXPECT_FALSE(trips.review(state.leaves));
  EXPECT_EQ(trips.for_operation(), 0s);
}

TEST_F(RoundTripsTest, LeaveTheWanProfileAsItIs) {
  config = Config::wan();
  state.measured(far, 900ms);
  EXPECT_EQ(trips.for_answer(far) + trips.for_operation(), 0s);
}

}  // namespace
}  // namespace canopy::pastry::test
