// Cases in which an acknowledged message must arrive, or its loss must be reported. The fixture's
// checker applies that rule, and the tests make sure that the case has occurred.
#include "overlay/interest/host.hpp"
#include "sim/cluster/cluster_fixture.hpp"

namespace canopy::sim {
namespace {

class DeliverOrTell : public ClusterFixture {
 protected:
  // Publishers keep nothing, so that the faults do lose messages.
  void SetUp() override {
    config.overlay.scribe.retention_bytes_max = 0;
    start(4);
  }

  static Id table_id() { return scribe::group_id(interest::table_group(), Id::bits); }

  void expect_loss_told(const VirtualSubscriber& subscriber) {
    cluster->run_for(failure_aftermath);
    EXPECT_LT(std::ssize(subscriber.record().received),
              std::ranges::count_if(sent(), &SentRecord::acknowledged));
    EXPECT_FALSE(subscriber.record().losses.empty());
  }

  void expect_all_acknowledged(const VirtualSubscriber& subscriber) {
    cluster->run_for(failure_aftermath);
    EXPECT_EQ(std::ssize(subscriber.record().received),
              std::ranges::count_if(sent(), &SentRecord::acknowledged));
  }
};

TEST_F(DeliverOrTell, APeersFirstPublishToALogKeepsItsPlaceBeforeACapturedOne) {
  add_root(PeerCluster::id_of("log"));
  ASSERT_FALSE(cluster->create(0, "log", {GroupMode::durable, {}, "a.*"}));
  const SubscriberRecord& reader = join(1, "log").record();
  for (const char* name : {"log", "a.x", "log"}) cluster->send(2, {name});
  cluster->run_for(1s);
  EXPECT_TRUE(all_acknowledged());
  EXPECT_EQ(reader.received.size(), 3U);
  EXPECT_TRUE(std::ranges::is_sorted(reader.received, {}, &ReceivedRecord::number));
}

TEST_F(DeliverOrTell, ASubscriberFromBeforeTheLogGetsNoSubjectUnderTheLogsName) {
  const SubscriberRecord& early = join(1, "log").record();
  ASSERT_FALSE(cluster->create(0, "log", {GroupMode::durable, {}, "a.*"}));
  cluster->send(2, {"a.x", "log"});
  cluster->run_for(1s);
  EXPECT_TRUE(all_acknowledged());
  EXPECT_EQ(early.received.size(), 1U);
}

TEST_F(DeliverOrTell, AFullQueueKeepsAReportOfUnknownSize) {
  const NodeIndex root = add_root(PeerCluster::id_of("g"));
  VirtualSubscriber& slow = join(1, "g", {.queue_messages_max = 2, .flow = FlowPolicy::drop});
  slow.stall(20s);
  publish_for(1s, 2, "g");
  cluster->cut({1}, 600ms);
  publish_for(500ms, root, "g");
  cluster->kill(root);
  publish_for(10s, 2, "g");
  expect_loss_told(slow);
  EXPECT_EQ(std::ranges::count(slow.record().losses, 0U, &LossRecord::count), 1);
}

TEST_F(DeliverOrTell, ASubscriberThatResumesBeforeAHoleIsReportedIsTold) {
  add_root(PeerCluster::id_of("g"));
  VirtualSubscriber& subscriber = join(1, "g", {.resumes = true});
  publish_for(1s, 2, "g");
  cluster->cut({1}, 2s);
  publish_for(1s, 2, "g");
  ASSERT_TRUE(subscriber.record().losses.empty());
  subscriber.leave();
  subscriber.resume(3);
  expect_loss_told(subscriber);
}

TEST_F(DeliverOrTell, AReportThatWasNotReadComesAgainAfterResuming) {
  VirtualSubscriber& subscriber = join(1, "g", {.resumes = true});
  subscriber.stall(10s);
  subscriber.leave();
  publish_for(1s, 2, "g");
  subscriber.resume(1);
  cluster->run_for(1s);
  subscriber.leave();
  subscriber.resume(3);
  expect_loss_told(subscriber);
}

TEST_F(DeliverOrTell, DroppedMessagesAreNotCountedAgainAfterResuming) {
  VirtualSubscriber& subscriber = join(1, "g",
                                       {.queue_messages_max = 2,
                                        .flow = FlowPolicy::drop,
                                        .resumes = true,
                                        .batch = 1,
                                        .pause = 2s});
  publish_for(1s, 2, "g");
  run_until([&] { return !subscriber.record().losses.empty(); });
  subscriber.leave();
  subscriber.resume(3);
  expect_loss_told(subscriber);
  EXPECT_EQ(subscriber.record().losses.back().count, 2U);
}

TEST_F(DeliverOrTell, TheFirstRequestsToAllInANewEpochGetTheirReplies) {
  const NodeIndex root = add_root(PeerCluster::id_of("g"));
  ASSERT_FALSE(cluster->create(0, "g", {GroupMode::ordered}));
  join(1, "g", {.requests = 1});
  publish_for(100ms, 2, "g");
  cluster->stop(root);
  cluster->run_for(5s);
  publish_for(100ms, 2, "g", 3, {.kind = SendKind::request_to_all});
  EXPECT_TRUE(all_acknowledged());
}

// The group's id starts with 9b. Once e2 has left, 63 has no neighbour within half a ring.
TEST_F(ClusterFixture, ARootKeepsItsGroupWhileItsLeafSetIsRepaired) {
  config.overlay.pastry.b = 1;
  config.overlay.pastry.leaf_set_size = 8;
  cluster.emplace(config);
  for (const char* prefix : {"46", "26", "63", "5c", "45", "2e", "ef", "38", "e2", "51", "f7"})
    add({.id = Id::from_hex(prefix + std::string(Id::bits / 4 - 2, '0'))});
  const SubscriberRecord& subscriber = join(6, "a.log").record();
  cluster->run_for(5s);
  const scribe::Scribe& root = cluster->simulation().peer(2).scribe();
  const std::uint64_t handovers = root.counters().handovers;
  cluster->stop(8);
  publish_for(3s, 5, "a.log");
  EXPECT_EQ(root.counters().handovers, handovers);
  EXPECT_EQ(subscriber.received.size(), sent().size());
}

class PausedRootMerges : public DeliverOrTell, public testing::WithParamInterface<bool> {};
INSTANTIATE_TEST_SUITE_P(Ordered, PausedRootMerges, testing::Bool());

TEST_P(PausedRootMerges, TheOtherSideIsToldOfWhatItHasAcknowledged) {
  const NodeIndex root = add_root(PeerCluster::id_of("g"));
  ASSERT_FALSE(cluster->create(0, "g", {GetParam() ? GroupMode::ordered : GroupMode::best_effort}));
  join(3, "g");
  cluster->cut({root, 3}, 90s);
  cluster->run_for(80s);
  const VirtualSubscriber& subscriber = join(1, "g");
  publish_for(9500ms, 3, "g");
  cluster->pause(root, 1800ms);
  // The smaller side of an ordered group acknowledges nothing before the merge.
  GetParam() ? expect_all_acknowledged(subscriber) : expect_loss_told(subscriber);
}

TEST_F(DeliverOrTell, APartitionHidesAPatternsSubscriber) {
  const VirtualSubscriber& subscriber = join(1, "a.*");
  join(2, "a.x");
  cluster->cut({2, 3}, 12s);
  publish_for(11s, 3, "a.x");
  expect_loss_told(subscriber);
}

TEST_F(DeliverOrTell, SubscribersJoinDuringAPartition) {
  join(2, "a.>");
  cluster->cut({2, 3}, 20s);
  cluster->run_for(8s);
  const VirtualSubscriber& plain = join(1, "a.x");
  const VirtualSubscriber& pattern = join(1, "*.x");
  publish_for(3s, 3, "a.x");
  expect_loss_told(plain);
  expect_loss_told(pattern);
}

// The peer at which the subscriber resumes, and whether the partition has healed by then.
class HiddenGroup : public DeliverOrTell,
                    public testing::WithParamInterface<std::tuple<NodeIndex, bool>> {};
INSTANTIATE_TEST_SUITE_P(Resumes, HiddenGroup,
                         testing::Values(std::tuple(0, false), std::tuple(4, false),
                                         std::tuple(1, true), std::tuple(3, true)));

TEST_P(HiddenGroup, ASubscriberThatLeftBeforeTheReportIsTold) {
  const auto [node, healed] = GetParam();
  add_root(PeerCluster::id_of("a.x"));
  join(2, "a.*");
  cluster->cut({2, 3}, 20s);
  cluster->run_for(8s);
  VirtualSubscriber& subscriber = join(1, "a.x", {.resumes = true});
  publish_for(1s, 3, "a.x");
  subscriber.leave();
  cluster->run_for(healed ? 120s : 2s);
  subscriber.resume(node);
  expect_loss_told(subscriber);
}

TEST_F(DeliverOrTell, ASubscriberThatResumesAHiddenGroupMuchLaterIsTold) {
  add_root(PeerCluster::id_of("a.x"));
  join(2, "a.*");
  cluster->cut({2, 3}, 20s);
  cluster->run_for(8s);
  join(0, "a.x");
  VirtualSubscriber& subscriber = join(1, "a.x", {.resumes = true});
  publish_for(1s, 3, "a.x");
  subscriber.leave();
  cluster->run_for(15min);
  subscriber.resume(1);
  expect_loss_told(subscriber);
}

// The group's mode, and whether the root that is lost is the temporary one.
class LostRival : public DeliverOrTell,
                  public testing::WithParamInterface<std::tuple<GroupMode, bool>> {};
INSTANTIATE_TEST_SUITE_P(
    Sides, LostRival,
    testing::Combine(testing::Values(GroupMode::best_effort, GroupMode::ordered), testing::Bool()));

TEST_P(LostRival, ARootThatIsKilledAsItsPartitionHealsIsReported) {
  const auto [mode, is_temporary] = GetParam();
  const Id id = PeerCluster::id_of("g");
  const NodeIndex first = add_root(id);
  const NodeIndex second = add_root(id - *Id::from_hex(std::string(Id::bits / 4 - 1, '0') + "1"));
  const NodeIndex rival = is_temporary ? second : first;
  ASSERT_FALSE(cluster->create(0, "g", {mode}));
  const VirtualSubscriber& subscriber = join(1, "g");
  const Duration wait = mode == GroupMode::ordered ? 30s : 0s;
  cluster->cut({2, rival}, wait + 12s);
  cluster->run_for(wait + 10s);
  publish_for(1900ms, 2, "g");
  cluster->kill(rival);
  // An ordered group waits for the majority, however long the partition lasts.
  mode == GroupMode::ordered ? expect_all_acknowledged(subscriber) : expect_loss_told(subscriber);
}

// The parameter says whether the side that lacks the definition provides the root after the merge.
class UnorderedSide : public DeliverOrTell, public testing::WithParamInterface<bool> {};
INSTANTIATE_TEST_SUITE_P(Roots, UnorderedSide, testing::Bool());

TEST_P(UnorderedSide, ItsSubscribersAreToldOfTheOrderedMessagesOfTheOtherSide) {
  const NodeIndex root = add_root(PeerCluster::id_of("g"));
  cluster->cut(GetParam() ? std::vector<NodeIndex>{2, 3, root} : std::vector<NodeIndex>{2, 3}, 50s);
  cluster->run_for(42s);
  ASSERT_EQ(cluster->create(0, "g", {GroupMode::ordered}), errc::unconfirmed);
  const VirtualSubscriber& one = join(2, "g");
  const VirtualSubscriber& other = join(3, "g");
  publish_for(1s, 1, "g");
  for (const VirtualSubscriber* subscriber : {&one, &other})
    GetParam() ? expect_all_acknowledged(*subscriber) : expect_loss_told(*subscriber);
}

TEST_F(DeliverOrTell, RejoiningAtOnceReportsNothingFromBeforeTheJoin) {
  // Only their publisher can tell that the missing messages are older than the join.
  config.overlay.scribe.retention_bytes_max = scribe::Config().retention_bytes_max;
  start(4);
  const NodeIndex root = add({.place = {100, 0}, .id = PeerCluster::id_of("g")});
  join(root, "g");
  VirtualSubscriber& before = join(1, "g");
  const auto stream_for = [&](int steps) {
    for (; steps > 0; --steps, cluster->run_for(1ms)) cluster->send(root, {"g"});
  };
  stream_for(100);
  before.leave();
  stream_for(3);
  const SubscriberRecord& after = cluster->subscribe(1, "g").record();
  stream_for(300);
  cluster->run_for(5s);
  EXPECT_FALSE(after.received.empty());
  EXPECT_TRUE(after.losses.empty());
}

TEST_F(DeliverOrTell, PatternsGetAStoredMessageWhoseMulticastFails) {
  const NodeIndex root = add({.place = {200, 0}, .id = PeerCluster::id_of("a.log")});
  ASSERT_FALSE(cluster->create(0, "a.log", {GroupMode::durable}));
  const VirtualSubscriber& pattern = join(1, "a.*");
  publish_for(1s, 2, "a.log");
  cluster->cut({root}, 50ms);
  cluster->send(2, {"a.log"});
  cluster->run_for(10ms);
  cluster->pause(2, 30s);
  expect_all_acknowledged(pattern);
}

TEST_F(DeliverOrTell, ARootThatHasPublishedAndFailsIsReportedOnce) {
  const NodeIndex root = add_root(PeerCluster::id_of("g"));
  const VirtualSubscriber& subscriber = join(1, "g");
  publish_for(1s, root, "g");
  cluster->kill(root);
  publish_for(failure_aftermath, 2, "g");
  EXPECT_EQ(subscriber.record().losses.size(), 1U);
}

TEST_F(DeliverOrTell, ANewPeerDoesNotWaitForTheLeaseOfOneThatSaidGoodbye) {
  const Id id = PeerCluster::id_of("g");
  join(1, "g");
  cluster->stop(add_root(id - *Id::from_hex(std::string(Id::bits / 4 - 1, '0') + "1")));
  cluster->run_for(1s);
  add_root(id);
  publish_for(100ms, 2, "g");
  EXPECT_TRUE(all_acknowledged());
}

TEST_F(DeliverOrTell, ANewPeerForgetsACrashedQueueMemberInTime) {
  join(1, "jobs");
  join(2, "jobs", {.queue_group = "q"});
  cluster->kill(2);
  cluster->run_for(14s);
  const NodeIndex newcomer = add({});
  cluster->run_for(51s);
  publish_for(100ms, newcomer, "jobs");
  EXPECT_TRUE(all_acknowledged());
}

TEST_F(DeliverOrTell, AGroupThatEveryPublisherKnewResumesWithoutAnAlarm) {
  add_root(PeerCluster::id_of("a.x"));
  join(2, "a.*");
  VirtualSubscriber& subscriber = join(1, "a.x", {.resumes = true});
  publish_for(3s, 3, "a.y");
  cluster->cut({3}, 3s);
  join(0, "a.x");
  cluster->run_for(60s);
  subscriber.leave();
  subscriber.resume(2);
  cluster->run_for(20s);
  EXPECT_TRUE(subscriber.record().losses.empty());
}

TEST_F(DeliverOrTell, APatternComesAndGoesDuringAPartition) {
  add_root(PeerCluster::id_of("a.x"));
  cluster->cut({2, 3}, 20s);
  cluster->run_for(8s);
  const VirtualSubscriber& plain = join(1, "a.x");
  VirtualSubscriber& pattern = join(2, "a.*");
  publish_for(1s, 3, "a.x");
  pattern.leave();
  cluster->run_for(1s);
  const VirtualSubscriber& later = join(1, "a.y");
  expect_loss_told(plain);
  EXPECT_EQ(
      std::ranges::count(later.record().losses, LossCause::not_subscribed, &LossRecord::cause), 0);
}

TEST_F(DeliverOrTell, APublisherMissesTheEndOfAPatternBeforeAJoin) {
  add_root(PeerCluster::id_of("a.x"));
  add_root(table_id());
  const NodeIndex publisher =
      add_root(scribe::group_id(scribe::filter_group(PeerCluster::full_name("a.*")), Id::bits));
  VirtualSubscriber& pattern = join(2, "a.*");
  cluster->run_for(2s);
  cluster->cut({publisher}, 20s);
  pattern.leave();
  cluster->run_for(500ms);
  const VirtualSubscriber& plain = join(1, "a.x");
  publish_for(500ms, publisher, "a.x");
  expect_loss_told(plain);
}

TEST_F(DeliverOrTell, TheTablesRootTakesAJoinAsItWakes) {
  const NodeIndex root = add_root(table_id());
  join(2, "a.>");
  cluster->pause(root, 8s);
  cluster->run_for(8s);
  const VirtualSubscriber& subscriber = cluster->subscribe(root, "a.x");
  for (int step = 0; step < 300; ++step, cluster->run_for(10ms)) cluster->send(3, {"a.x"});
  cluster->run_for(failure_aftermath);
  EXPECT_FALSE(subscriber.record().received.empty());
}

TEST_F(DeliverOrTell, TheLossOfTheOnlyResponderEndsARequestInTime) {
  const VirtualSubscriber& responder = join(2, "jobs", {.requests = 1, .pause = 1h});
  cluster->send(0, {"jobs"}, {.kind = SendKind::request, .within = 12s});
  cluster->run_for(1s);
  ASSERT_EQ(responder.record().received.size(), 1U);
  cluster->kill(2);
  cluster->run_for(11s);
  EXPECT_EQ(sent()[0].error, errc::lost_member);
}

}  // namespace
}  // namespace canopy::sim
