// What peers send while nothing is published does not depend on the number of groups, and a peer
// that dies costs a bounded repair.
#include "sim/cluster/cluster_fixture.hpp"

namespace canopy::sim {
namespace {

class IdleGroups : public ClusterFixture {
 protected:
  static constexpr NodeIndex peers = 5;
  // Replicas are confirmed, and children report to parents, every 30 s.
  static constexpr std::chrono::seconds idle_time{35};

  TrafficCounter traffic() {
    TrafficCounter sum{cluster->simulation().messages_sent()};
    for (const TrafficByType& type : cluster->simulation().traffic()) sum.bytes += type.sent.bytes;
    return sum;
  }

  TrafficCounter idle_with(std::size_t wanted) {
    for (; groups < wanted; ++groups)
      for (NodeIndex node = 0; node < peers; ++node)
        cluster->subscribe(node, std::to_string(groups));
    cluster->run_for(20s);
    const TrafficCounter before = traffic();
    cluster->run_for(idle_time);
    return {traffic().messages - before.messages, traffic().bytes - before.bytes};
  }

  std::size_t groups = 0;
};

TEST_F(IdleGroups, AThousandCostNothingAndMendTogether) {
  // Otherwise peers that all have too many children would try to relieve each other for a while.
  config.overlay.scribe.children_entries_max = 0;
  start(peers);
  const TrafficCounter few = idle_with(10);
  const TrafficCounter many = idle_with(1000);
  // Heartbeats go to the peers that share a tree, which with few groups may not be all.
  constexpr std::uint64_t heartbeats_max = peers * (peers - 1) * idle_time.count();
  EXPECT_LE(many.messages, few.messages + heartbeats_max);
  EXPECT_LE(many.bytes, few.bytes + heartbeats_max * 64);

  const std::uint64_t before = traffic().messages;
  cluster->kill(0);
  cluster->run_for(20s);
  for (std::size_t group = 0; group < groups; ++group) {
    for (NodeIndex node = 1; node < peers; ++node) {
      const scribe::GroupView tree = view(node, std::to_string(group));
      ASSERT_TRUE(tree.member && tree.attached && tree.parent != cluster->simulation().ref(0));
    }
  }
  EXPECT_LE(traffic().messages - before, 20 * groups * peers);
}

}  // namespace
}  // namespace canopy::sim
