// How a link follows the length of its path, and which congestion control it asks for.
#include <gtest/gtest.h>

#include "base/random.hpp"
#include "node/links/congestion_choice.hpp"
#include "node/links/path_length.hpp"

namespace canopy::net {
namespace {

using namespace std::chrono_literals;

class PathLengthTest : public ::testing::Test {
 protected:
  Duration after(Duration span, Duration round_trip, std::uint64_t bytes_per_ms = 1000) {
    for (const MonoTime end = now + span; now < end; now += 50ms) {
      sample.round_trip = round_trip;
      sample.written += 50 * bytes_per_ms;
      length.update(sample, now);
    }
    return length.round_trip();
  }

  PathLength length;
  PathLength::Sample sample{.shortest = 10ms, .backlogged = true};
  MonoTime now{1h};
};

TEST_F(PathLengthTest, FollowsALongerRouteWithinASecondAndAShorterOneAtOnce) {
  EXPECT_EQ(after(3s, 30ms), 10ms);
  EXPECT_EQ(after(1s, 200ms), 200ms);
  EXPECT_EQ(after(3s, 260ms), 200ms);
  EXPECT_EQ(after(50ms, 60ms), 10ms);
}

TEST_F(PathLengthTest, ASmallIncreaseIsADetourOnlyIfItSlowsABusyConnection) {
  EXPECT_EQ(after(3s, 90ms), 10ms);
  sample.backlogged = false;
  EXPECT_EQ(after(1s, 70ms, 100), 10ms);
  sample.backlogged = true;
  EXPECT_EQ(after(1s, 90ms, 100), 90ms);
}

TEST_F(PathLengthTest, ADetourEndsWhenTheKernelHasForgottenTheOldRoute) {
  after(1s, 200ms);
  sample.shortest = 195ms;
  EXPECT_EQ(after(50ms, 200ms), 195ms);
  EXPECT_FALSE(length.is_detour());
}

TEST_F(PathLengthTest, AQueueThatVariesOrOverflowsIsNoDetour) {
  Random random(1);
  for (int step = 0; step < 2000; ++step) {
    const bool overflows = step >= 1000;
    sample.retransmissions += overflows ? 1 : 0;
    ASSERT_EQ(after(50ms, overflows ? 300ms : random.jittered(300ms, 0.5)), 10ms);
  }
}

class CongestionChoiceTest : public ::testing::Test {
 protected:
  using Algorithm = CongestionChoice::Algorithm;

  Algorithm after(Duration span) {
    for (const MonoTime end = now + span; now < end; now += 100ms) choice.update(sample, now);
    return choice.algorithm();
  }

  CongestionChoice choice;
  CongestionChoice::Sample sample{.round_trip = 140ms, .path = 100ms, .backlogged = true};
  MonoTime now{1h};
};

TEST_F(CongestionChoiceTest, ANearPathKeepsTheMachinesDefault) {
  sample.round_trip = sample.path = 1ms;
  EXPECT_EQ(after(5s), Algorithm::system);
  sample.beside_distant = true;
  EXPECT_EQ(after(5s), Algorithm::system_but_bbr);
}

TEST_F(CongestionChoiceTest, BbrTakesOverAPathThatCubicLeavesEmpty) {
  EXPECT_EQ(after(5s), Algorithm::cubic);
  sample.round_trip = sample.path;
  sample.slow_start = true;
  EXPECT_EQ(after(1s), Algorithm::cubic);
  sample.slow_start = false;
  EXPECT_EQ(after(1s), Algorithm::bbr);
  sample.round_trip = 140ms;
  EXPECT_EQ(after(2min), Algorithm::bbr);
  sample.backlogged = false;
  EXPECT_EQ(after(2min), Algorithm::cubic);
}

TEST_F(CongestionChoiceTest, BbrTakesOverAfterFrequentLossesButNotOnADetour) {
  for (int loss = 0; loss < 10; ++loss, ++sample.retransmissions)
    ASSERT_EQ(after(3s), Algorithm::cubic);
  for (int loss = 0; loss < 10; ++loss, ++sample.retransmissions) after(300ms);
  EXPECT_EQ(choice.algorithm(), Algorithm::bbr);
  sample.detour = true;
  EXPECT_EQ(after(100ms), Algorithm::restarted_cubic);
}

}  // namespace
}  // namespace canopy::net
