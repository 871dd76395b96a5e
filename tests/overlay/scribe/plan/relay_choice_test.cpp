// Which peers relay, how uplinks are estimated, and when a group counts as busy.
#include "overlay/scribe/plan/relay_choice.hpp"

#include <gtest/gtest.h>

#include "overlay/scribe/plan/group_load.hpp"

namespace canopy::scribe {
namespace {

std::ptrdiff_t relays_among(const std::vector<RelayCandidate>& peers) {
  return std::ranges::count(peers, true, &RelayCandidate::relays);
}

TEST(RelayChoice, WeakAndUnwillingPeersAndThePublisherAreLeaves) {
  std::vector<RelayCandidate> peers(16, {.uplink = {5000, false}});
  peers[1].uplink = {500, true};
  peers[2].willing = false;
  peers[3].published = 1;
  choose_relays(peers, {5000, true}, 4);
  EXPECT_EQ(relays_among(peers), 13);
  EXPECT_FALSE(peers[1].relays || peers[2].relays || peers[3].relays);
}

TEST(RelayChoice, PeersThatAreEquallyFullOrShareThePublishingAllRelay) {
  std::vector<RelayCandidate> peers(3, {.uplink = {5000, true}, .published = 1.0 / 3});
  peers[0].uplink.rate = 4000;
  choose_relays(peers, {5000, true}, 4);
  EXPECT_EQ(relays_among(peers), 3);
}

TEST(RelayChoice, PeersRelayAgainWhenTheOthersProveNoFaster) {
  std::vector<RelayCandidate> peers(15);
  for (std::size_t i = 0; i < 4; ++i) peers[i].uplink = {5000, true};
  choose_relays(peers, {20'000, false}, 4);
  EXPECT_EQ(relays_among(peers), 11);
  for (std::size_t i = 4; i < 8; ++i) peers[i].uplink = {5000, true};
  choose_relays(peers, {20'000, false}, 4);
  EXPECT_EQ(relays_among(peers), 15);
}

TEST(RelayChoice, AFastRootServesPeersWithSlowUplinksItself) {
  std::vector<RelayCandidate> peers(10, {.uplink = {500, true}});
  choose_relays(peers, {20'000, false}, 4);
  EXPECT_EQ(relays_among(peers), 0);
}

TEST(UplinkMeter, OnlyALastingBacklogMakesThePeakALimit) {
  UplinkMeter meter;
  const MonoTime now{1h};
  meter.sample(100, 100ms, true, now);
  meter.sample(50, 100ms, false, now);
  EXPECT_EQ(meter.estimate(now), (Uplink{1000, false}));
  for (int i = 0; i < 3; ++i) meter.sample(90, 100ms, true, now);
  EXPECT_EQ(meter.estimate(now + 4min), (Uplink{1000, true}));
  EXPECT_FALSE(meter.estimate(now + 5min).saturated);
}

TEST(UplinkMeter, IgnoresSlowStartAndBurstsOfAcknowledgementsOnADistantPath) {
  UplinkMeter meter;
  const MonoTime now{1h};
  for (const std::uint64_t bytes : {100, 400, 400}) meter.sample(bytes, 400ms, true, now, 100ms);
  meter.sample(2000, 400ms, false, now, 100ms);
  EXPECT_EQ(meter.estimate(now), (Uplink{1000, false}));
}

class GroupLoadTest : public ::testing::Test {
 protected:
  // Returns whether the group is busy after two seconds at this rate.
  bool busy_at(std::size_t bytes_per_second, const GroupLoad::Audience& audience) {
    for (int i = 0; i < 200; ++i, now += 10ms) {
      load.set_audience(audience, now);
      load.add(config, bytes_per_second / 100, now);
    }
    return load.is_busy(config, 0, now);
  }

  Config config;
  MonoTime now{1h};
  GroupLoad load{now};
};

TEST_F(GroupLoadTest, OneLargeBatchForManyPeersIsABurst) {
  load.set_audience({15}, now);
  EXPECT_FALSE(load.is_busy(config, 1000, now));
  EXPECT_TRUE(load.is_busy(config, 64'000, now));
  load.set_audience({1}, now);
  EXPECT_FALSE(load.is_busy(config, 1'000'000, now));
}

TEST_F(GroupLoadTest, ASteadyRateIsBusyWhileItIsHeavyOnACrowdedRoot) {
  EXPECT_FALSE(busy_at(200'000, {15}));
  EXPECT_TRUE(busy_at(200'000, {.receivers = 15, .is_heavy = true}));
  EXPECT_FALSE(busy_at(200'000, {15}));
}

TEST_F(GroupLoadTest, AModestRateIsBusyIfAPlanSavesTrafficBetweenZones) {
  EXPECT_FALSE(busy_at(5000, {.receivers = 15, .share_zones = true}));
  EXPECT_TRUE(busy_at(20'000, {.receivers = 15, .share_zones = true}));
}

}  // namespace
}  // namespace canopy::scribe
