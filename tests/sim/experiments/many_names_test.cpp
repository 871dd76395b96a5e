// Many names share one link. Virtual time makes these figures the same in every run.
#include <gtest/gtest.h>

#include "sim/cluster/peer_cluster.hpp"
#include "sim/experiments/names_experiment.hpp"
#include "support/full_run.hpp"

namespace canopy::sim {
namespace {

using namespace std::chrono_literals;

// The parameter says whether the subscribers have routes. Otherwise the publishers have direct
// paths.
class ManyNames : public testing::TestWithParam<bool> {
 protected:
  static NamesResult run_without_loss(NamesOptions options) {
    options.routes = GetParam();
    const NamesResult result = run_names(options);
    EXPECT_EQ(result.lost, 0U);
    EXPECT_EQ(result.reordered, 0U);
    return result;
  }
  static void expect_carried(const NamesOptions& options) {
    const NamesResult result = run_without_loss(options);
    EXPECT_GE(result.share, 0.95 * options.load);
    EXPECT_LT(result.p99, 1s);
  }
  static NamesOptions with_fault(const std::function<void(PeerCluster&)>& fault) {
    return {.names = 30, .seconds = 20, .each_second = [=](PeerCluster& cluster, unsigned second) {
              if (second == 7) fault(cluster);
            }};
  }
};

TEST_P(ManyNames, AFeedFillsThreeQuartersOfTheLink) {
  expect_carried({.names = 200, .load = 0.75, .seconds = 10});
}

// The root's first copies queue on its link, and must not be sent again as pages.
TEST_P(ManyNames, FourPublishersOfOneNameFillMostOfTheLink) {
  for (std::uint64_t seed = 3; seed <= 4; ++seed) {
    SCOPED_TRACE(seed);
    NamesOptions options{.seed = seed, .names = 1, .publishers = 4, .load = 0.85, .seconds = 12};
    options.shared = true;
    expect_carried(options);
  }
}

TEST_P(ManyNames, EachNameMayHaveOtherSubscribers) {
  expect_carried({.names = 40, .subscribers = 6, .seconds = 10});
}

TEST_P(ManyNames, RandomMixesAreCarried) {
  for (std::uint64_t seed = 2; seed <= 5; ++seed) {
    SCOPED_TRACE(seed);
    expect_carried(draw_mix({.seed = seed, .seconds = 12}));
  }
}

TEST_P(ManyNames, AFullLinkOnlySlowsThePublisher) {
  EXPECT_GE(run_without_loss({.names = 50, .load = 2}).share, 0.7);
}

TEST_P(ManyNames, ManyPublishersWithFewSubscribersAreNotLimitedToOneLink) {
  const NamesOptions options{
      .names = 120, .publishers = 12, .subscribers = 2, .load = 6, .seconds = 10};
  EXPECT_GE(run_without_loss(options).share, 2);
}

// Queues then last longer than every timeout of plans and recovery.
TEST_P(ManyNames, NothingIsLostWhenAllLinksAreOverloaded) {
  run_without_loss({.names = 120, .publishers = 12, .subscribers = 4, .load = 6});
  if (full_run()) run_without_loss({.names = 120, .publishers = 12, .subscribers = 11, .load = 6});
}

TEST_P(ManyNames, RepeatedFetchesDoNotFillASlowLink) {
  NamesOptions options = with_fault([](PeerCluster& cluster) { cluster.cut({5}, 8s); });
  options.peers = 8;
  options.names = 200;
  options.rate_mbit = 4;
  options.seconds = 50;
  // The share depends on which groups have the cut-off peer as their root.
  double shares = 0;
  for (options.seed = 1; options.seed <= 3; ++options.seed)
    shares += run_without_loss(options).share;
  EXPECT_GE(shares / 3, 0.5);
}

TEST_P(ManyNames, CatchingUpMayTakeLongerThanTheOutage) {
  NamesOptions options = with_fault([](PeerCluster& cluster) { cluster.cut({5}, 19s); });
  options.peers = 8;
  options.names = 200;
  options.rate_mbit = 4;
  options.message_bytes = 1000;
  options.seconds = 60;
  run_without_loss(options);
}

TEST_P(ManyNames, SmallMessagesAreCarriedWhenTheyAreTheLoad) {
  NamesOptions options{.names = 20, .load = 0.4, .seconds = 10};
  options.message_bytes = 300;
  expect_carried(options);
}

TEST_P(ManyNames, ARelayMayDieOrStop) {
  expect_carried(with_fault([](PeerCluster& cluster) { cluster.kill_and_reset(5); }));
  expect_carried(with_fault([](PeerCluster& cluster) { cluster.stop(5); }));
}

TEST_P(ManyNames, AnAbsentMemberCatchesUp) {
  run_without_loss(with_fault([](PeerCluster& cluster) { cluster.pause(5, 4s); }));
  run_without_loss(with_fault([](PeerCluster& cluster) { cluster.cut({5}, 4s); }));
}

TEST_P(ManyNames, AStoppingPublisherEmptiesItsCarrier) {
  run_without_loss(with_fault([](PeerCluster& cluster) { cluster.stop(0); }));
}

INSTANTIATE_TEST_SUITE_P(PathsAndRoutes, ManyNames, testing::Bool());

}  // namespace
}  // namespace canopy::sim
