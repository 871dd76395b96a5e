// One link is broken, and both of its ends reach every other peer. The seed decides whether the two
// are adjacent on the ring.
#include "sim/cluster/cluster_fixture.hpp"
#include "support/seeds.hpp"

namespace canopy::sim {
namespace {

class BrokenLink : public ClusterFixture, public testing::WithParamInterface<int> {
 protected:
  void SetUp() override {
    config.seed = static_cast<std::uint64_t>(GetParam());
    config.encode = true;
    start(GetParam() % 2 == 0 ? 3 : 7);
    ASSERT_FALSE(cluster->create(0, "log", {GroupMode::durable}));
  }

  void cut_from_gateway(NodeIndex node) {
    cluster->simulation().network().sever(0, node, never);
    cluster->simulation().network().sever(node, 0, never);
  }

  void expect_log_to_work_at(NodeIndex node) {
    publish_for(15s, node, "log");
    const VirtualSubscriber& reader = join(node, "log", {.replays = true});
    cluster->run_for(5s);
    EXPECT_TRUE(all_acknowledged());
    expect_all_in_order(reader);
  }
};
INSTANTIATE_TEST_SUITE_P(Seeds, BrokenLink, testing::ValuesIn(seeds_up_to<int>(8)));

TEST_P(BrokenLink, ADurableGroupIsReachedThroughARelay) {
  publish_for(1s, 1, "log");
  cut_from_gateway(1);
  expect_log_to_work_at(1);
}

TEST_P(BrokenLink, APeerJoinsDuringTheCut) {
  cut_from_gateway(cluster->size());
  expect_log_to_work_at(add({.seed = 1}));
}

TEST_P(BrokenLink, APeerJoinsNextToThePeerThatItCannotReach) {
  cut_from_gateway(cluster->size());
  expect_log_to_work_at(add({.id = cluster->simulation().id(0).truncated(100), .seed = 1}));
}

}  // namespace
}  // namespace canopy::sim
