// Faults and planned changes whose effects overlap.
#include "sim/cluster/cluster_fixture.hpp"

namespace canopy::sim {
namespace {

class OverlappingFaults : public ClusterFixture {
 protected:
  // A later byte gives a closer id.
  static Id near(const Id& key, unsigned byte) {
    return key.with_digit(byte, 8, key.digit(byte, 8) ^ 1);
  }
};

TEST_F(OverlappingFaults, APatternGetsCreatedGroupsFirstMessagesWhileItsRootResumes) {
  const Id tree = scribe::group_id(scribe::filter_group(PeerCluster::full_name("a.>")), Id::bits);
  start(2);
  const NodeIndex publisher = add({.id = near(tree, 4)});
  const NodeIndex paused = add({.place = {240, 0}, .id = near(tree, 5)});
  const NodeIndex home = add({.place = {500, 0}});
  const auto name = [](int index) { return "a." + std::to_string(index); };
  for (int index = 0; index < 20; ++index) ASSERT_FALSE(cluster->create(0, name(index), {}));
  const VirtualSubscriber& subscriber = join(home, "a.>");
  cluster->pause(paused, 8s);
  cluster->run_for(8s);
  for (int index = 0; index < 20; ++index, cluster->run_for(30ms))
    cluster->send(publisher, {name(index)});
  cluster->run_for(10s);
  EXPECT_EQ(numbers(subscriber).size(), sent().size());
}

// The other side's direct path must not hide the messages that its members have missed.
TEST_F(OverlappingFaults, ALossIsReportedAfterARootHasPausedDuringASplit) {
  start(6);
  const NodeIndex root = add_root(PeerCluster::id_of("news"));
  join(1, "news");
  const VirtualSubscriber& beyond = join(3, "news");
  cluster->cut({root, 1, 2}, 40s);
  cluster->run_for(15s);
  publish_for(2s, 2, "news");
  cluster->stop(2);
  cluster->run_for(3s);
  cluster->pause(root, 1500ms);
  const MonoTime paused_at = cluster->now();
  publish_for(30s, 4, "news");
  cluster->run_for(50s);
  EXPECT_LT(numbers(beyond).size(), sent().size());
  ASSERT_FALSE(beyond.record().losses.empty());
  EXPECT_GT(beyond.record().losses.back().at, paused_at);
}

TEST_F(OverlappingFaults, APublisherThatStopsWhileItHandsItsGroupBackCausesNoReport) {
  const Id group = PeerCluster::id_of("news");
  for (Duration delay = {}; delay < 100ms; delay += 10ms) {
    SCOPED_TRACE(delay.count());
    start(4);
    const NodeIndex publisher = add({.place = {170, 0}, .id = near(group, 4)});
    const NodeIndex root = add({.place = {-170, 0}, .id = near(group, 5)});
    const std::array subscribers{&join(1, "news"), &join(2, "news"), &join(3, "*")};
    publish_for(3s, publisher, "news");
    cluster->stop(root);
    publish_for(2500ms, publisher, "news");
    cluster->restart(root);
    run_until([&] { return cluster->serves(root); });
    cluster->run_for(delay);
    cluster->stop(publisher);
    cluster->run_for(50s);
    for (const VirtualSubscriber* subscriber : subscribers) {
      expect_all_in_order(*subscriber);
      EXPECT_TRUE(subscriber->record().losses.empty());
    }
  }
}

TEST_F(OverlappingFaults, ARouteIsToldIfItsPublisherDiesEarlyInAnOutageOfALargeRing) {
  for (NodeIndex publisher = 2; publisher < 8; ++publisher) {
    SCOPED_TRACE(publisher);
    start(40);
    const VirtualSubscriber& subscriber = join(1, "news", {.native = false});
    join(9, "news", {.native = false});
    publish_for(9s, publisher, "news");
    cluster->cut({1}, 10s);
    cluster->send(publisher, {"news"});
    run_until([&] { return all_acknowledged(); });
    cluster->run_for(50ms);
    cluster->kill(publisher);
    cluster->run_for(60s);
    EXPECT_FALSE(subscriber.record().losses.empty());
  }
}

TEST_F(OverlappingFaults, ANewSubscriptionOnThePublishersSideCostsTheOtherSideNothing) {
  for (const auto& [text, native] : {std::pair{"a.*", true}, {"a.*", false}, {"a.x", false}}) {
    for (const Duration delay : {0s, 2s, 8s}) {
      SCOPED_TRACE(testing::Message() << text << " " << native << " " << delay / 1s);
      start(8);
      add_root(PeerCluster::id_of("a.x"));
      const VirtualSubscriber& beyond = join(3, "a.x");
      publish_for(2s, 1, "a.x");
      cluster->cut({1, 2}, 20s);
      publish_for(delay, 1, "a.x");
      cluster->subscribe(2, text, {.native = native});
      publish_for(40s, 1, "a.x");
      expect_all_in_order(beyond);
      TearDown();
    }
  }
}

}  // namespace
}  // namespace canopy::sim
