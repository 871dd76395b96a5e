// Orderly stops, changes of access lists and short pauses lose and reorder nothing.
#include "overlay/scribe/common/housekeeping.hpp"
#include "sim/cluster/cluster_fixture.hpp"
#include "support/seeds.hpp"

namespace canopy::sim {
namespace {

class PlannedChanges : public ClusterFixture, public testing::WithParamInterface<int> {
 protected:
  void SetUp() override { config.seed = static_cast<std::uint64_t>(GetParam()); }
};
INSTANTIATE_TEST_SUITE_P(Seeds, PlannedChanges, testing::ValuesIn(seeds_up_to<int>(4)));

TEST_P(PlannedChanges, ABusyGroupKeepsItsOrderWhenItsRootStops) {
  start(5);
  const NodeIndex root = add_root(PeerCluster::id_of("video"));
  std::vector<VirtualSubscriber*> subscribers;
  for (NodeIndex node = 1; node < 5; ++node) subscribers.push_back(&join(node, "video"));
  limit_links(5'000'000);
  for (NodeIndex node = 1; node < 5; ++node)
    cluster->simulation().links().set_rates(node, {1'000'000, 100'000'000});
  const auto is_pending = [](const SentRecord& one) { return one.completed_at == never; };
  for (int turn = 0; turn < 1500; ++turn) {
    if (turn == 500) cluster->stop(root);
    for (auto room = 100 - std::ranges::count_if(sent(), is_pending); room > 0; --room)
      cluster->send(0, {"video"}, {.bytes = 16'000});
    cluster->run_for(10ms);
  }
  cluster->run_for(60s);
  EXPECT_TRUE(all_acknowledged());
  for (const VirtualSubscriber* subscriber : subscribers) expect_all_in_order(*subscriber);
}

TEST_P(PlannedChanges, AnOrderedGroupThatIsIdleAfterAHandoverReportsNoGap) {
  start(4);
  ASSERT_FALSE(cluster->create(0, "orders", {GroupMode::ordered}));
  const VirtualSubscriber& subscriber = join(1, "orders");
  publish_for(1s, 2, "orders");
  add_root(PeerCluster::id_of("orders"));
  cluster->run_for(50s);
  publish_for(1s, 2, "orders");
  expect_all_in_order(subscriber);
  EXPECT_TRUE(subscriber.record().losses.empty());
}

class Revocation : public PlannedChanges {
 protected:
  void TearDown() override {}  // the checker expects no refusals
};
INSTANTIATE_TEST_SUITE_P(Seeds, Revocation, testing::ValuesIn(seeds_up_to<int>(4)));

TEST_P(Revocation, APatternGetsWhatWasStoredBeforeItsPublisherWasRevoked) {
  start(4);
  ASSERT_FALSE(cluster->create(0, "x.p", {GroupMode::durable}));
  const VirtualSubscriber& pattern = join(2, "x.*");
  for (int turn = 0; turn < 200 + GetParam(); ++turn)
    cluster->after(turn * 5ms, [this] { cluster->send(1, {"x.p"}); });
  cluster->run_for(500ms);
  ASSERT_FALSE(cluster->forbid_publishing(0, "x.p"));
  cluster->run_for(15s);
  const auto stored = std::ranges::count_if(sent(), &SentRecord::acknowledged);
  EXPECT_GT(stored, 90);
  EXPECT_LT(stored, 200);
  EXPECT_EQ(std::ssize(pattern.record().received), stored);
  EXPECT_TRUE(pattern.record().losses.empty());
}

using DivertedRoute = ClusterFixture;

TEST_F(DivertedRoute, IsNotUsedAgainWhileItsMessagesWaitForTheTree) {
  start(4);
  const VirtualSubscriber& routed = join(1, "a.>", {.native = false});
  VirtualSubscriber& slow = join(2, "a.>", {.queue_messages_max = 4, .flow = FlowPolicy::wait});
  limit_links(2'000'000);
  slow.stall(20s);
  for (int turn = 0; turn < 200; ++turn, cluster->run_for(1ms))
    cluster->send(3, {"a.x"}, {.bytes = 40'000});
  cluster->run_for(15s);
  cluster->send(3, {"a.y"});
  cluster->run_for(30s);
  EXPECT_GT(cluster->interest_counter(3, "route.messages_diverted"), 0U);
  expect_all_in_order(routed);
}

TEST_P(PlannedChanges, AReportOutlivesAPublisherThatIsTheTablesRoot) {
  start(4);
  const NodeIndex publisher = add_root(scribe::table_group_id());
  const VirtualSubscriber& subscriber = join(2, "a.>", {.native = false});
  publish_for(2s, publisher, "a.x");
  cluster->cut({2}, 10s);
  publish_for(6s, publisher, "a.x");
  cluster->kill(publisher);
  cluster->run_for(60s);
  EXPECT_LT(subscriber.record().received.size(), sent().size());
  EXPECT_FALSE(subscriber.record().losses.empty());
}

class QuickRestart : public PlannedChanges {};
INSTANTIATE_TEST_SUITE_P(Seeds, QuickRestart, testing::ValuesIn(seeds_up_to<int>(4)));

TEST_P(QuickRestart, ANewRouteIsKnownToPeersThatHaveYetToRejoinTheTablesTree) {
  start(4);
  const NodeIndex node = add_root(scribe::table_group_id());
  add_root(PeerCluster::id_of("a.x"));
  const VirtualSubscriber& elsewhere = join(2, "a.x", {.native = false});
  cluster->run_for(8s + GetParam() * 200ms);
  cluster->kill(node);
  cluster->restart(node);
  run_until([&] { return cluster->serves(node); });
  const VirtualSubscriber& subscriber = join(node, "a.x", {.native = false});
  publish_for(3s, 1, "a.x");
  expect_all_in_order(elsewhere);
  expect_all_in_order(subscriber);
}

using LateSubscriber = ClusterFixture;

TEST_F(LateSubscriber, ANatsClientIsPassedOverAsSoonAndStillGetsItsMessages) {
  start(4);
  add_root(PeerCluster::id_of("lamp"));
  join(1, "lamp");
  const VirtualSubscriber& late = join(2, "lamp", {.native = false});
  publish_for(4s, 0, "lamp");
  cluster->pause(2, 6s);
  publish_for(10s, 0, "lamp");
  cluster->run_for(1s);
  for (const SentRecord& one : sent()) EXPECT_LT(one.completed_at - one.sent_at, 200ms);
  expect_all_in_order(late);
}

TEST_F(LateSubscriber, OfABusyRouteLosesNothingWhileTcpBacksOff) {
  start(4);
  const VirtualSubscriber& late = join(2, "a.>", {.native = false});
  join(1, "a.>", {.native = false});
  for (int turn = 0; turn < 5; ++turn) {
    publish_for(3s + turn * 100ms, 0, "a.x", 1, {.bytes = 150'000});
    cluster->pause(2, 13'500ms);
    publish_for(16s, 0, "a.x", 1, {.bytes = 150'000});
  }
  expect_all_in_order(late);
}

}  // namespace
}  // namespace canopy::sim
