// A subscriber with JoinOptions::last ends up with the group's current message.
#include "sim/cluster/cluster_fixture.hpp"

namespace canopy::sim {
namespace {

class LastMessage : public ClusterFixture {
 protected:
  // Node 1 publishes. The group's root is a further peer, which is returned.
  NodeIndex start_with_group(GroupMode mode) {
    start(4);
    const NodeIndex root = add_root(PeerCluster::id_of("cfg"));
    EXPECT_FALSE(cluster->create(1, "cfg", {mode}));
    publish_for(100ms, 1, "cfg");
    return root;
  }
};

TEST_F(LastMessage, FollowsTheLossOfALongCut) {
  for (const GroupMode mode : {GroupMode::best_effort, GroupMode::ordered}) {
    for (const bool is_on_root : {false, true}) {
      SCOPED_TRACE(testing::Message() << "mode " << static_cast<int>(mode) << ", " << is_on_root);
      const NodeIndex root = start_with_group(mode);
      const NodeIndex node = is_on_root ? root : 2;
      const VirtualSubscriber& subscriber = join(node, "cfg", {.last = true});
      cluster->run_for(1s);
      cluster->cut({node}, 10min);
      cluster->run_for(1min);
      publish_for(200ms, 1, "cfg");
      cluster->run_for(10min);
      EXPECT_EQ(numbers(subscriber), (std::vector<std::size_t>{0, 2}));
      TearDown();
    }
  }
}

TEST_F(LastMessage, IsNotRepeatedAfterAWarningWithoutALoss) {
  for (const GroupMode mode : {GroupMode::best_effort, GroupMode::ordered}) {
    const NodeIndex root = start_with_group(mode);
    const VirtualSubscriber& subscriber = join(2, "cfg", {.last = true});
    publish_for(100ms, root, "cfg");
    cluster->kill(root);
    cluster->run_for(1min);
    EXPECT_FALSE(subscriber.record().losses.empty());
    expect_all_in_order(subscriber);
    TearDown();
  }
}

// The root sees the first message, because that counts the members, but not the second.
TEST_F(LastMessage, IsNotAReplacedOneAfterTheCrashOfARoutesPeer) {
  for (const bool restarts : {false, true}) {
    for (const Duration pause : {100ms, 5000ms, 100'000ms}) {
      SCOPED_TRACE(testing::Message() << restarts << ", " << pause / 1ms << " ms");
      start(4);
      add_root(PeerCluster::id_of("cfg"));
      join(2, "cfg", {.native = false});
      cluster->run_for(20s);
      cluster->send(1, {"cfg"}, {.ack = Ack::members});
      cluster->run_for(20s);
      publish_for(100ms, 1, "cfg");
      cluster->kill_and_reset(2);
      if (restarts) cluster->restart(2);
      cluster->run_for(pause);
      const VirtualSubscriber& late = join(1, "cfg", {.last = true});
      cluster->run_for(10s);
      EXPECT_NE(numbers(late), std::vector<std::size_t>{0});
      TearDown();
    }
  }
}

}  // namespace
}  // namespace canopy::sim
