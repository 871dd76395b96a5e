// Messages that go straight from their publisher to the subscribers' peers.
#include "overlay/interest/host.hpp"
#include "sim/cluster/cluster_fixture.hpp"

namespace canopy::sim {
namespace {

class Routes : public ClusterFixture {
 protected:
  VirtualSubscriber& join_routed(NodeIndex node, const std::string& name,
                                 SubscriberSetup setup = {}) {
    setup.native = false;
    return join(node, name, setup);
  }

  std::uint64_t publishes_to_roots(NodeIndex node) {
    return cluster->simulation().peer(node).scribe().counters().publishes;
  }
};

TEST_F(Routes, NeighboursDoNotWaitForADistantRoot) {
  start(3);
  const NodeIndex root = add({.place = {1000, 0}, .id = PeerCluster::id_of("a.x")});
  const auto& plain = join_routed(2, "a.x");
  const auto& wildcard = join_routed(2, "a.*");
  cluster->run_for(1s);
  const std::uint64_t before = publishes_to_roots(1);
  publish_for(2s, 1, "a.x", 3);
  expect_all_in_order(plain);
  expect_all_in_order(wildcard);
  EXPECT_LT(std::max(longest_delay(plain), longest_delay(wildcard)), 1ms);
  EXPECT_EQ(publishes_to_roots(1), before);
  EXPECT_EQ(sent().back().answered_by, std::vector{root});
  EXPECT_TRUE(view(2, "a.x").member);
}

TEST_F(Routes, APatternsOnlyPublisherPassesByASlowRoot) {
  start(3);
  const NodeIndex root =
      add_root(scribe::group_id(scribe::filter_group(PeerCluster::full_name("a.*")), Id::bits));
  limit_links(12'500'000);
  cluster->simulation().links().set_rates(root, {250'000, 250'000});
  const auto& subscriber = join(2, "a.*");
  publish_for(5s, 1, "a.x", 10, {.bytes = 5000});
  const MonoTime since = cluster->now();
  for (int step = 0; step < 400; ++step, cluster->run_for(25ms))
    cluster->send(1, std::vector<std::string>(10, "a.x"), {.bytes = 5000});
  cluster->run_for(1s);
  expect_all_in_order(subscriber);
  EXPECT_LT(longest_delay(subscriber, since), 100ms);
}

TEST_F(Routes, RunsKeepTheirOrderAmongSingleMessages) {
  config.encode = true;
  start(4);
  const std::vector subscribers{
      &join_routed(2, "a.*"), &join_routed(3, "a.*"),
      &join_routed(
          3, "*.*",
          {.queue_messages_max = 50, .flow = FlowPolicy::wait, .batch = 20, .pause = 1ms})};
  cluster->run_for(1s);
  cluster->degrade_links({.loss = 0.05, .duplication = 0.05}, 4s);
  Random random(1);
  for (int batch = 0; batch < 200; ++batch, cluster->run_for(20ms)) {
    const bool is_large = random.chance(0.2);
    std::vector<std::string> names(1 + random.below(is_large ? 4 : 40), "a.x");
    if (random.chance(0.5))
      for (std::string& name : names) name = random.chance(0.8) ? "a.x" : "a.y";
    cluster->send(1, names, {.bytes = is_large ? 5000U : 0U});
  }
  cluster->run_for(10s);
  for (const VirtualSubscriber* subscriber : subscribers) expect_all_in_order(*subscriber);
  EXPECT_TRUE(all_acknowledged());
}

TEST_F(Routes, TheLossOfARunCountsEachOfItsMessages) {
  start(3);
  const auto& subscriber = join_routed(2, "a");
  join_routed(0, "a");
  cluster->run_for(5s);
  cluster->cut({2}, 60s);
  publish_for(55s, 1, "a", 20);
  cluster->run_for(20s);
  std::uint64_t counted = 0;
  for (const LossRecord& loss : subscriber.record().losses) counted += loss.count;
  // The messages that were in flight may have arrived, so they are not counted.
  EXPECT_GT(counted, sent().size() / 10);
  EXPECT_LE(counted + numbers(subscriber).size(), sent().size());
  EXPECT_EQ(counted % 20, 0U);
}

TEST_F(Routes, TheLastMessageOfARunIsKept) {
  start(4);
  join_routed(2, "a");
  cluster->run_for(20s);
  publish_for(100ms, 1, "a", 30);
  const VirtualSubscriber& late = join(3, "a", {.last = true});
  cluster->run_for(2s);
  EXPECT_EQ(numbers(late), std::vector<std::size_t>{29});
}

TEST_F(Routes, WorkForOneMemberDoesNotWaitForTheRoot) {
  start(4);
  for (const double distance : {0, 1000}) {
    const std::string name = distance == 0 ? "near" : "far";
    const NodeIndex root = add({.place = {distance, 0}, .id = PeerCluster::id_of(name)});
    auto& worker = join(2, name, {.requests = 4});
    const auto work_for = [&](Duration span) {
      for (const MonoTime end = cluster->now() + span; cluster->now() < end;) {
        cluster->send(1, {name}, {.kind = SendKind::request});
        publish_for(100ms, 1, name, 1, {.kind = SendKind::to_one});
      }
    };
    work_for(2s);
    const MonoTime since = cluster->now();
    cluster->pause(root, 12s);
    work_for(25s);
    cluster->kill(root);
    work_for(15s);
    EXPECT_LT(longest_delay(worker, since), 50ms) << name;
    EXPECT_EQ(worker.record().received.size(), 840U);
    cluster->restart(root);
    work_for(5s);
    const auto& second = join(3, name);
    worker.leave();
    publish_for(5s, 1, name, 1, {.kind = SendKind::to_one});
    EXPECT_EQ(second.record().received.size(), 50U);
  }
}

TEST_F(Routes, AReplyThatIsOnASlowLinkIsNotSentAgain) {
  start(3);
  join(2, "a", {.requests = 8});
  cluster->simulation().links().set_rates(2, {200'000, 20'000'000});
  for (int round = 0; round < 5; ++round) {
    cluster->send(1, std::vector<std::string>(6, "a"),
                  {.kind = SendKind::request, .bytes = 100'000});
    cluster->run_for(4s);
    EXPECT_TRUE(all_acknowledged()) << round;
  }
}

TEST_F(Routes, FailuresOfBothRootsDelayNothing) {
  start(3);
  const std::array roots{add_root(PeerCluster::id_of("a")),
                         add_root(scribe::group_id(interest::table_group(), Id::bits))};
  const auto& subscriber = join_routed(2, "a");
  for (const NodeIndex root : roots) {
    cluster->pause(root, 15s);
    publish_for(20s, 1, "a");
    cluster->cut({root}, 45s);
    publish_for(55s, 1, "a");
    cluster->kill(root);
    publish_for(2s, 1, "a");
    cluster->restart(root);
    publish_for(5s, 1, "a");
  }
  expect_all_in_order(subscriber);
  EXPECT_LT(longest_delay(subscriber), 1ms);
  EXPECT_TRUE(all_acknowledged());
}

TEST_F(Routes, ARootThatComesAndGoesCausesNoLossReport) {
  start(4);
  const NodeIndex far = add({.place = {600, 0}});
  const auto& subscriber = join_routed(far, "a");
  publish_for(1s, 1, "a");
  const NodeIndex root = add_root(PeerCluster::id_of("a"));
  publish_for(4s, 1, "a");
  cluster->stop(root);
  publish_for(8s, 1, "a");
  expect_all_in_order(subscriber);
  EXPECT_TRUE(subscriber.record().losses.empty());
}

TEST_F(Routes, ASubscriberThatResumesBesideThemMissesNothing) {
  start(4);
  const auto& routed = join_routed(2, "a");
  publish_for(1s, 1, "a");
  auto& counted = join(2, "a", {.resumes = true});
  publish_for(1s, 1, "a");
  counted.leave();
  publish_for(3s, 1, "a", 2);
  counted.resume(3);
  cluster->run_for(5s);
  EXPECT_EQ(counted.record().losses.size(), 0U);
  EXPECT_EQ(counted.record().received.size(), 70U);
  expect_all_in_order(routed);
}

TEST_F(Routes, ASubscriberThatLeftBeforeTheyBeganMissesNothing) {
  start(4);
  auto& counted = join(3, "a", {.resumes = true});
  publish_for(1s, 1, "a");
  counted.leave();
  cluster->run_for(3s);
  join_routed(2, "a");
  publish_for(2s, 1, "a");
  counted.resume(3);
  cluster->run_for(5s);
  EXPECT_EQ(counted.record().losses.size(), 0U);
  expect_all_in_order(counted);
}

TEST_F(Routes, ASubscriberThatResumesAfterTheRootHasStoppedCountingIsTold) {
  start(4);
  join_routed(2, "a");
  auto& counted = join(3, "a", {.resumes = true});
  publish_for(1s, 1, "a");
  counted.leave();
  cluster->run_for(11min);
  const std::uint64_t before = publishes_to_roots(1);
  cluster->send(1, {"a"});
  EXPECT_EQ(publishes_to_roots(1), before);
  counted.resume(3);
  cluster->run_for(5s);
  ASSERT_EQ(counted.record().losses.size(), 1U);
  EXPECT_EQ(counted.record().losses[0].count, 0U);
}

TEST_F(Routes, ACreatedGroupTakesOverBehindTheMessagesOnThem) {
  start(3);
  add_root(PeerCluster::id_of("a"));
  const auto& subscriber = join_routed(2, "a");
  limit_links(1'000'000);
  for (int count = 0; count < 100; ++count) cluster->send(1, {"a"}, {.bytes = 50'000});
  ASSERT_FALSE(cluster->create(0, "a", {GroupMode::ordered}));
  ASSERT_LT(subscriber.record().received.size(), 100U);
  publish_for(8s, 1, "a");
  expect_all_in_order(subscriber);
  EXPECT_NE(subscriber.record().received.at(100).position.epoch, 0U);
}

TEST_F(Routes, ANativeMemberThatHasNotHeardOfThemLosesNothing) {
  start(5);
  add_root(PeerCluster::id_of("a"));
  const auto& native = join(3, "a");
  cluster->cut({3}, 12s);
  join_routed(2, "a");
  cluster->run_for(6s);
  publish_for(1s, 1, "a");
  cluster->run_for(30s);
  expect_all_in_order(native);
  EXPECT_TRUE(native.record().losses.empty());
}

TEST_F(Routes, TheRootIsBypassedOnlyWhenNoSubscriberCanResume) {
  start(4);
  add_root(PeerCluster::id_of("a"));
  VirtualSubscriber& native = join(3, "a", {.resumes = true});
  native.leave();
  cluster->run_for(1s);
  const auto& routed = join_routed(2, "a");
  publish_for(10s, 1, "a");
  native.resume(0);
  cluster->run_for(5s);
  expect_all_in_order(native);
  EXPECT_TRUE(native.record().losses.empty());

  native.leave();
  cluster->run_for(95s);
  const std::uint64_t before = publishes_to_roots(1);
  publish_for(1s, 1, "a");
  EXPECT_EQ(publishes_to_roots(1), before);
  native.resume(3);
  cluster->run_for(5s);
  EXPECT_EQ(native.record().losses.size(), 1U);
  expect_all_in_order(routed);
}

TEST_F(Routes, APublisherThatWasPausedDoesNotBypassANewLog) {
  start(4);
  add_root(PeerCluster::id_of("a"));
  join_routed(2, "a");
  publish_for(1s, 1, "a");
  cluster->pause(1, 20s);
  cluster->run_for(8s);
  ASSERT_EQ(cluster->create(0, "a", {GroupMode::durable}), errc::unconfirmed);
  while (!cluster->serves(1)) cluster->run_for(100us);
  cluster->send(1, {"a"});
  cluster->run_for(10s);
  EXPECT_EQ(sent().back().stored_at, 1U);
}

TEST_F(Routes, ACutOffSubscriberIsToldAlthoughThePublisherHasDied) {
  start(5);
  const auto& subscriber = join_routed(2, "a");
  cluster->cut({2}, 8s);
  publish_for(5s, 1, "a");
  cluster->kill(1);
  cluster->run_for(15s);
  EXPECT_FALSE(subscriber.record().losses.empty());
}

TEST_F(Routes, AFullSubscriberHoldsUpOnlyItsOwnName) {
  start(3);
  auto& slow = join_routed(2, "slow", {.queue_messages_max = 10, .flow = FlowPolicy::wait});
  const auto& quick = join_routed(2, "quick");
  slow.stall(5s);
  for (int round = 0; round < 40; ++round, cluster->run_for(100ms))
    cluster->send(1, {"slow", "slow", "quick"});
  EXPECT_FALSE(all_acknowledged());
  EXPECT_EQ(quick.record().received.size(), 40U);
  cluster->run_for(2s);
  EXPECT_EQ(slow.record().received.size(), 80U);
}

TEST_F(Routes, AWideStreamRunsAtNearlyTheSpeedOfOneLink) {
  start(12);
  std::vector<const VirtualSubscriber*> all;
  for (NodeIndex node = 1; node < cluster->size(); ++node) all.push_back(&join_routed(node, "a"));
  limit_links(2'500'000);
  for (int count = 0; count < 400; ++count, cluster->run_for(10ms))
    cluster->send(0, std::vector<std::string>(10, "a"), {.bytes = 5000, .sender = 1});
  cluster->run_for(7s);  // one copy takes eight seconds
  for (const VirtualSubscriber* subscriber : all) expect_all_in_order(*subscriber);
}

TEST_F(Routes, AWideStreamLosesNothingWhenARelayDies) {
  start(8);
  std::vector<const VirtualSubscriber*> all;
  for (NodeIndex node = 1; node < cluster->size(); ++node) all.push_back(&join_routed(node, "a"));
  limit_links(2'500'000);
  cluster->after(2s, [this] { cluster->kill(7); });
  publish_for(8s, 0, "a", 1, {.bytes = 150'000});
  cluster->run_for(15s);
  all.pop_back();
  for (const VirtualSubscriber* subscriber : all) expect_all_in_order(*subscriber);
}

TEST_F(Routes, AWideStreamSharesTheTreeOfANativeSubscriber) {
  start(6);
  std::vector<const VirtualSubscriber*> all{&join(1, "a")};
  for (NodeIndex node = 2; node < cluster->size(); ++node) all.push_back(&join_routed(node, "a"));
  limit_links(2'500'000);
  publish_for(6s, 0, "a", 1, {.bytes = 180'000});
  cluster->run_for(1s);
  for (const VirtualSubscriber* subscriber : all) expect_all_in_order(*subscriber);
}

TEST_F(Routes, ALinkBelowTheMinimumRateDoesNotSetThePace) {
  start(3);
  const auto& local = join_routed(1, "a");
  const auto& remote = join_routed(2, "a");
  cluster->degrade_links({}, 60s);
  limit_links(10'000'000);
  cluster->simulation().links().set_rates(2, {50'000, 50'000});
  for (int count = 0; count < 400; ++count) cluster->send(1, {"a"}, {.bytes = 20'000, .sender = 1});
  cluster->run_for(6s);
  EXPECT_TRUE(sent().back().acknowledged());
  cluster->run_for(30s);
  expect_all_in_order(local);
  EXPECT_FALSE(remote.record().losses.empty());
}

using QueueNames = Routes;

TEST_F(QueueNames, NamesWithOneQueueNameHaveTheirOwnTurns) {
  start(3);
  std::vector<const VirtualSubscriber*> workers;
  for (const char* name : {"thumbs", "mails"})
    for (const NodeIndex node : {1U, 2U})
      workers.push_back(&join(node, name, {.queue_group = "w"}));
  for (int round = 0; round < 50; ++round, cluster->run_for(10ms))
    cluster->send(0, {"thumbs", "mails"});
  for (const VirtualSubscriber* worker : workers) EXPECT_EQ(worker->record().received.size(), 25U);
}

TEST_F(QueueNames, AMessageWaitsOnlyForMembersThatCouldTakeIt) {
  start(3);
  join(1, "thumbs",
       {.queue_group = "w",
        .queue_messages_max = 1,
        .flow = FlowPolicy::wait,
        .batch = 1,
        .pause = 100ms});
  const auto& idle = join(1, "mails", {.queue_group = "w"});
  cluster->send(0, std::vector<std::string>(30, "thumbs"));
  publish_for(1s, 0, "mails");
  EXPECT_EQ(idle.record().received.size(), 10U);
  EXPECT_LT(longest_delay(idle), 1ms);
}

}  // namespace
}  // namespace canopy::sim
