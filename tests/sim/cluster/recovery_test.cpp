// Members fetch what they have missed from its publisher. `canopy-sim failures` tries every single
// failure; these tests cover the limits, the costs and the other features.
#include <cstdlib>

#include <canopy/pattern.hpp>

#include "overlay/interest/host.hpp"
#include "overlay/scribe/recovery/context.hpp"
#include "sim/cluster/cluster_fixture.hpp"

namespace canopy::sim {
namespace {

class Recovering : public ClusterFixture {
 protected:
  scribe::Scribe& scribe_of(NodeIndex node) { return cluster->simulation().peer(node).scribe(); }
  // Returns the root of "news".
  NodeIndex start_with_root(NodeIndex others) {
    start(others);
    return add_root(PeerCluster::id_of("news"));
  }
  void expect_only_delayed(const VirtualSubscriber& subscriber) {
    expect_all_in_order(subscriber);
    EXPECT_EQ(subscriber.record().losses.size(), 0U);
  }
  // The subscriber is cut off for some seconds of a stream.
  void publish_through_cut(NodeIndex publisher, NodeIndex member, Duration span,
                           std::size_t batch = 1, const SendSetup& setup = {}) {
    publish_for(2s, publisher, "news", batch, setup);
    cluster->cut({member}, span);
    publish_for(span + 5s, publisher, "news", batch, setup);
    cluster->run_for(5s);
  }
};

// The cut is too short for a link to break, and no later message reveals the hole.
TEST_F(Recovering, AShortCutThatSwallowsTheLastMessageOnlyDelaysIt) {
  const NodeIndex root = start_with_root(2);
  const VirtualSubscriber& member = join(1, "news");
  cluster->send(root, {"news"});
  cluster->run_for(20s);
  cluster->cut({1}, 100ms);
  cluster->send(root, {"news"});
  cluster->run_for(10s);
  expect_only_delayed(member);
}

TEST_F(Recovering, ASubscriberResumesAtANewMemberWhileTheRootHoldsAMessage) {
  start_with_root(4);
  VirtualSubscriber& slow = join(1, "news", {.queue_messages_max = 1, .flow = FlowPolicy::wait});
  VirtualSubscriber& moving = join(2, "news", {.resumes = true});
  slow.stall(15s);
  publish_for(1s, 1, "news");
  publish_for(2s, 0, "news");
  moving.leave();
  cluster->run_for(1s);
  moving.resume(3);
  cluster->run_for(30s);
  EXPECT_EQ(numbers(moving).size(), sent().size());
  EXPECT_TRUE(moving.record().losses.empty());
}

TEST_F(Recovering, ALossIsNotReportedAgainAfterAResume) {
  start_with_root(4);
  VirtualSubscriber& member = join(1, "news", {.resumes = true});
  publish_for(2s, 0, "news");
  cluster->cut({1}, 3s);
  publish_for(1s, 0, "news");
  cluster->stop(0);
  cluster->run_for(45s);
  member.leave();
  member.resume(2);
  cluster->run_for(40s);
  std::uint64_t counted = 0;
  for (const LossRecord& loss : member.record().losses) counted += loss.count;
  EXPECT_LE(counted, sent().size() - numbers(member).size());
}

TEST_F(Recovering, ANatsClientIsNotWarnedWhileAPublisherThatOwesItMessagesIsPaused) {
  start_with_root(4);
  const VirtualSubscriber& client = join(1, "news", {.native = false});
  publish_for(2s, 0, "news");
  cluster->cut({1}, 6s);
  publish_for(5s, 0, "news");
  cluster->pause(0, 15s);
  cluster->run_for(40s);
  expect_only_delayed(client);
}

TEST_F(Recovering, ANatsClientIsToldIfAPublisherDiesBeyondACutWithTheTablesRoot) {
  start_with_root(4);
  const NodeIndex publisher = add_root(interest::table_group_id());
  const VirtualSubscriber& client = join(1, "news", {.native = false});
  publish_for(2s, publisher, "news");
  cluster->cut({2, publisher}, 2s);
  publish_for(1s, publisher, "news");
  cluster->kill(publisher);
  cluster->run_for(failure_aftermath);
  EXPECT_FALSE(client.record().losses.empty());
}

TEST_F(Recovering, ASubscriberThatResumesAtACutOffPeerGetsEachMessageOnce) {
  for (const Duration delay : {1s, 5s, 9s}) {
    SCOPED_TRACE(delay / 1s);
    start_with_root(4);
    VirtualSubscriber& member = join(1, "news", {.resumes = true});
    publish_for(2s, 0, "news");
    cluster->cut({2}, 12s);
    publish_for(delay, 0, "news");
    member.leave();
    member.resume(2);
    publish_for(20s, 0, "news");
    cluster->run_for(5s);
    expect_only_delayed(member);
  }
}

TEST_F(Recovering, AJoinThatCompletesInAPartitionIsOwedADirectPathsMessages) {
  start_with_root(4);
  join(1, "news");
  publish_for(3s, 0, "news");
  cluster->cut({2, 3}, 15s);
  publish_for(6s, 0, "news");
  const VirtualSubscriber& late = cluster->subscribe(2, "news");
  while (!late.is_reading()) publish_for(100ms, 0, "news");
  const std::size_t first = sent().size();
  publish_for(15s, 0, "news");
  cluster->run_for(5s);
  const auto is_owed = [first](std::size_t number) { return number >= first; };
  EXPECT_EQ(std::ranges::count_if(numbers(late), is_owed), sent().size() - first);
}

TEST_F(Recovering, CostsThePublisherOneCopyForAnyNumberOfMembers) {
  const NodeIndex members = std::getenv("CANOPY_TEST_FULL") != nullptr ? 1000 : 80;
  cluster.emplace(config);
  for (NodeIndex node = 0; node <= members; ++node) {
    cluster->add_peer({.place = {node % 32 * 0.1, node * 0.003}});
    run_until([&] { return cluster->serves(node); });
  }
  const NodeIndex root = add_root(PeerCluster::id_of("news"));
  std::vector<VirtualSubscriber*> all;
  all.reserve(members);
  for (NodeIndex node = 0; node < members; ++node) all.push_back(&cluster->subscribe(node, "news"));
  cluster->run_for(5s);
  publish_for(1s, members, "news");
  const std::size_t before = sent().size();
  cluster->cut({members, root}, 8s);
  publish_for(8s, members, "news", 1, {.bytes = 20'000});
  const std::size_t missed = sent().size() - before;
  publish_for(8s, members, "news");
  cluster->run_for(1s);
  for (const VirtualSubscriber* one : all) {
    expect_only_delayed(*one);
    EXPECT_GE(scribe_of(one->record().node).counters().messages_recovered, missed / 2);
  }
  const std::uint64_t resent = scribe_of(members).counters().messages_resent;
  RecordProperty("missed", static_cast<int>(missed));
  RecordProperty("resent", static_cast<int>(resent));
  EXPECT_LE(resent, 2 * missed);
}

TEST_F(Recovering, CoversTwentySecondsAtTwoMegabytesASecond) {
  start_with_root(6);
  limit_links(100'000'000);
  const VirtualSubscriber& other = join(3, "news");
  const VirtualSubscriber& member = join(2, "news", {.queue_messages_max = 500});
  publish_through_cut(1, 2, 20s, 4, {.bytes = 15'000});
  cluster->cut({2}, 20s);
  publish_for(25s, 1, "news", 1, {.bytes = 200'000});
  expect_only_delayed(member);
  expect_only_delayed(other);
  EXPECT_LE(scribe_of(1).retained().bytes, config.overlay.scribe.retention_bytes_max);
}

TEST_F(Recovering, DoesNotOverflowASubscriberThatNeverSlowsPublishers) {
  start_with_root(5);
  const VirtualSubscriber& member =
      join(2, "news", {.queue_messages_max = 40, .flow = FlowPolicy::drop, .pause = 1ms});
  publish_through_cut(1, 2, 10s, 5);
  expect_only_delayed(member);
}

TEST_F(Recovering, OutlastsAFirewallThatRefusesConnections) {
  config.cuts_refuse = true;
  for (const bool native : {false, true}) {
    for (const Duration span : {1s, 15s}) {
      start_with_root(5);
      const VirtualSubscriber& member = join(2, "news", {.native = native});
      publish_through_cut(1, 2, span);
      expect_all_in_order(member);
      TearDown();
    }
  }
}

TEST_F(Recovering, CountsTheLossOfARouteAfterALongOutage) {
  for (const Duration span : {60s, 150s}) {
    start_with_root(5);
    const VirtualSubscriber& member = join(2, "news", {.native = false});
    publish_through_cut(1, 2, span);
    EXPECT_TRUE(std::ranges::any_of(member.record().losses, &LossRecord::count));
    TearDown();
  }
}

TEST_F(Recovering, TheBudgetAlsoCoversNatsClients) {
  config.overlay.scribe.retention_bytes_max = std::size_t{128} << 20;
  start_with_root(5);
  const VirtualSubscriber& member = join(2, "news", {.native = false});
  publish_through_cut(1, 2, 20s, 1, {.bytes = 400'000});
  expect_only_delayed(member);
}

TEST_F(Recovering, APublisherMayFirstUseAGroupWhileItIsCutOff) {
  for (const NodeIndex peers : {6U, 12U, 40U}) {
    start(peers);
    std::vector<const VirtualSubscriber*> members(12);
    for (std::size_t index = 0; index < members.size(); ++index)
      members[index] = &join(2, "news" + std::to_string(index));
    cluster->cut({1}, 18s);
    cluster->run_for(7s);
    for (const VirtualSubscriber* one : members) cluster->send(1, {one->record().name});
    cluster->run_for(20s);
    for (const VirtualSubscriber* one : members) EXPECT_EQ(numbers(*one).size(), 1U) << peers;
    TearDown();
  }
}

TEST_F(Recovering, CountsWhatTheBudgetDoesNotCover) {
  config.overlay.scribe.retention_bytes_max = 300'000;
  start_with_root(5);
  const VirtualSubscriber& member = join(2, "news");
  publish_through_cut(1, 2, 10s, 1, {.bytes = 10'000});
  std::uint64_t lost = 0;
  for (const LossRecord& loss : member.record().losses) lost += loss.count;
  EXPECT_GT(lost, 50U);
  EXPECT_EQ(numbers(member).size() + lost, sent().size());
  EXPECT_TRUE(std::ranges::is_sorted(numbers(member)));
  EXPECT_LT(scribe_of(1).retained().coverage, 9s);
}

TEST_F(Recovering, ReportsTheLossIfNothingIsKept) {
  config.overlay.scribe.retention_bytes_max = 0;
  start_with_root(5);
  const VirtualSubscriber& member = join(2, "news");
  publish_through_cut(1, 2, 8s);
  EXPECT_LT(numbers(member).size(), sent().size());
  EXPECT_FALSE(member.record().losses.empty());
}

TEST_F(Recovering, ReportsAPublisherThatCameAndWentDuringTheCut) {
  start_with_root(5);
  const VirtualSubscriber& member = join(2, "news");
  cluster->cut({2}, 15s);
  publish_for(1s, 1, "news");
  cluster->stop(1);
  cluster->run_for(20s);
  EXPECT_TRUE(numbers(member).empty());
  EXPECT_FALSE(member.record().losses.empty());
}

TEST_F(Recovering, NeedsNoPublisherWhoseMessagesHaveAllArrived) {
  start_with_root(5);
  const VirtualSubscriber& member = join(2, "news");
  publish_for(1s, 3, "news");
  cluster->stop(3);
  publish_through_cut(1, 2, 8s);
  expect_only_delayed(member);
}

TEST_F(Recovering, BringsNothingFromBeforeTheJoin) {
  start_with_root(5);
  join(3, "news");
  publish_for(1s, 1, "news");
  const std::size_t earlier = sent().size();
  const VirtualSubscriber& member = join(2, "news");
  cluster->cut({2}, 8s);
  publish_for(3s, 1, "news");
  cluster->run_for(12s);
  ASSERT_EQ(numbers(member).size(), sent().size() - earlier);
  EXPECT_EQ(numbers(member).front(), earlier);
  EXPECT_TRUE(member.record().losses.empty());
}

// Slow links make a fetched message look younger, so one from just before the join may come too.
TEST_F(Recovering, BringsMessagesAroundTheJoinAtMostOnceWhenTheRootIsKilled) {
  const NodeIndex root = start_with_root(5);
  join(3, "news");
  cluster->send(1, {"news"});
  cluster->run_for(5s);
  cluster->send(1, {"news"});
  cluster->run_for(10ms);
  const VirtualSubscriber& member = join(2, "news");
  cluster->run_for(200ms);
  limit_links(5'000);
  cluster->kill_and_reset(root);
  cluster->run_for(10s);
  cluster->send(1, {"news"});
  cluster->run_for(5s);
  EXPECT_EQ(std::ranges::count(numbers(member), 0U), 0);
  EXPECT_LE(std::ranges::count(numbers(member), 1U), 1);
  EXPECT_EQ(std::ranges::count(numbers(member), 2U), 1);
}

TEST_F(Recovering, RepeatsNothingThatASubscriberHadJustBeforeItResumed) {
  for (const NodeIndex resumes_at : {2, 4}) {
    for (const Duration pause : {10ms, 50ms}) {
      const NodeIndex root = start_with_root(5);
      join(3, "news");
      VirtualSubscriber& member = join(2, "news", {.resumes = true});
      cluster->run_for(1s);
      cluster->send(1, {"news"});
      cluster->run_for(pause);
      member.leave();
      cluster->run_for(2ms);
      member.resume(resumes_at);
      cluster->run_for(40ms);
      limit_links(5'000);
      cluster->kill_and_reset(root);
      cluster->run_for(10s);
      cluster->send(1, {"news"});
      cluster->run_for(5s);
      expect_all_in_order(member);
    }
  }
}

TEST_F(Recovering, RepeatsNothingThatASubscriberHadBeforeItResumedBesideADirectPath) {
  // After two messages the path exists, but has not been used.
  for (const auto& [resumes_at, span] :
       {std::pair(1U, 1000ms), {2U, 1000ms}, {4U, 1000ms}, {2U, 100ms}, {4U, 100ms}}) {
    SCOPED_TRACE(testing::Message() << resumes_at << " after " << span.count());
    const NodeIndex root = start_with_root(5);
    join(3, "news");
    VirtualSubscriber& member = join(2, "news", {.resumes = true});
    cluster->run_for(3s);
    publish_for(span, 1, "news");
    cluster->send(1, {"news"});
    cluster->run_for(10ms);
    ASSERT_EQ(scribe_of(1).counters().paths_started, 1U);
    ASSERT_EQ(scribe_of(1).counters().direct_messages == 0, span == 100ms);
    member.leave();
    cluster->run_for(2ms);
    member.resume(resumes_at);
    cluster->run_for(10s);
    limit_links(5'000);
    cluster->kill_and_reset(root);
    cluster->run_for(1s);
    cluster->send(1, {"news"});
    cluster->run_for(15s);
    expect_all_in_order(member);
    TearDown();
  }
}

TEST_F(Recovering, RepeatsNothingAfterAResumeIfTheRootHadNotAcknowledgedIt) {
  for (const bool stream_goes_on : {false, true}) {
    start(5);
    const NodeIndex successor = cluster->root_of(PeerCluster::id_of("news"));
    const NodeIndex root = add_root(PeerCluster::id_of("news"));
    ASSERT_NE(successor, 1U);
    VirtualSubscriber& member = join(root, "news", {.resumes = true});
    cluster->send(1, {"news"});
    cluster->run_for(5s);
    cluster->simulation().network().sever(root, 1, never);
    cluster->send(1, {"news"});
    cluster->run_for(10ms);
    member.leave();
    member.resume(successor);
    cluster->run_for(40ms);
    if (stream_goes_on) cluster->send(1, {"news"});
    cluster->run_for(10ms);
    expect_all_in_order(member);
    ASSERT_FALSE(sent()[1].acknowledged());
    cluster->kill_and_reset(root);
    publish_for(10s, 1, "news");
    expect_all_in_order(member);
    TearDown();
  }
}

TEST_F(Recovering, AResumeCountsNoMessageThatItsPeerIsStillFetching) {
  start_with_root(5);
  join(4, "news");
  VirtualSubscriber& member = join(2, "news", {.resumes = true, .has_cursor = false});
  cluster->run_for(1s);
  member.leave();
  cluster->cut({4}, 200ms);
  cluster->send(1, {"news", "news"});
  cluster->run_for(210ms);
  cluster->send(3, {"news"});
  cluster->run_for(10ms);
  ASSERT_TRUE(scribe_of(4).has_unreported_loss(PeerCluster::id_of("news")));
  member.resume(4);
  cluster->run_for(10s);
  EXPECT_EQ(numbers(member), (std::vector<std::size_t>{0, 1}));
  ASSERT_EQ(member.record().losses.size(), 1U);
  EXPECT_EQ(member.record().losses[0].cause, LossCause::not_subscribed);
  EXPECT_EQ(member.record().losses[0].count, 0U);
}

TEST_F(Recovering, BringsNothingThatTheRootHasRefused) {
  start_with_root(5);
  ASSERT_FALSE(cluster->create(0, "news", {}));
  const VirtualSubscriber& member = join(2, "news");
  publish_for(1s, 1, "news");
  const std::size_t allowed = sent().size();
  ASSERT_FALSE(cluster->forbid_publishing(0, "news"));
  cluster->cut({2}, 8s);
  publish_for(10s, 1, "news");
  cluster->run_for(10s);
  EXPECT_EQ(numbers(member).size(), allowed);
  EXPECT_TRUE(member.record().losses.empty());
}

TEST_F(Recovering, ServesRestrictedGroupsAndTheirPatterns) {
  start_with_root(6);
  ASSERT_FALSE(cluster->create(0, "news", {.admitted = {2}}));
  const VirtualSubscriber& member = join(2, "news");
  const VirtualSubscriber& pattern = join(2, "*");
  publish_through_cut(1, 2, 20s);
  expect_only_delayed(member);
  expect_only_delayed(pattern);
}

TEST_F(Recovering, BringsAPatternTheGroupThatBecameActiveMeanwhile) {
  start_with_root(6);
  for (const char* name : {"news", "sport"}) ASSERT_FALSE(cluster->create(0, name, {}));
  const VirtualSubscriber& pattern = join(2, "*");
  cluster->run_for(2s);
  cluster->cut({2}, 15s);
  publish_for(8s, 1, "news");
  cluster->run_for(20s);
  expect_only_delayed(pattern);
  cluster->pause(2, 15s);
  publish_for(20s, 1, "sport");
  cluster->run_for(10s);
  expect_only_delayed(pattern);
}

TEST_F(Recovering, KeepsSubscribersWhereOnlyCreatedGroupsExist) {
  config.overlay.scribe.creators = std::make_shared<wire::Grant>();
  start_with_root(12);
  ASSERT_FALSE(cluster->create(0, "news", {}));
  NodeIndex without_copy = 2;
  while (scribe_of(without_copy).root_state(PeerCluster::id_of("news")) != nullptr) ++without_copy;
  const VirtualSubscriber& member = join(without_copy, "news");
  publish_through_cut(1, without_copy, 20s);
  std::vector<NodeIndex> side;
  for (NodeIndex node = 2; node < cluster->size(); ++node)
    if (scribe_of(node).root_state(PeerCluster::id_of("news")) == nullptr) side.push_back(node);
  const std::size_t earlier = sent().size();
  std::vector<const VirtualSubscriber*> others{&join(side.front(), "news"),
                                               &join(side.back(), "news")};
  cluster->cut(side, 20s);
  publish_for(25s, 1, "news");
  for (const VirtualSubscriber* one : others)
    EXPECT_EQ(numbers(*one).size(), sent().size() - earlier);
  expect_only_delayed(member);
}

TEST_F(Recovering, ARootTellsAnAskerThatItIsNoChild) {
  const NodeIndex root = start_with_root(3);
  join(1, "news");
  Simulation& ring = cluster->simulation();
  const wire::RecoveryData survey{PeerCluster::id_of("news"),
                                  scribe::recovery::encode(scribe::recovery::Survey{1})};
  const std::uint64_t before = ring.messages_sent();
  ring.peer(root).receive(ring.ref(2), survey);
  EXPECT_EQ(ring.messages_sent(), before + 1);
  EXPECT_TRUE(std::ranges::any_of(ring.traffic(), [](const TrafficByType& sent) {
    return sent.type == wire::type_name(wire::Orphaned{});
  }));
}

TEST_F(Recovering, OutlastsOneOutageAfterAnother) {
  const NodeIndex root = start_with_root(7);
  const VirtualSubscriber& member = join(2, "news");
  for (const NodeIndex node : {NodeIndex{2}, root, NodeIndex{1}, root, NodeIndex{2}})
    publish_through_cut(1, node, 15s);
  cluster->run_for(40s);
  expect_only_delayed(member);
}

TEST_F(Recovering, LosesNothingWhenAnyRelayOfABusyGroupIsKilled) {
  const NodeIndex root = start_with_root(15);
  limit_links(2'500'000);
  std::vector<VirtualSubscriber*> all;
  for (NodeIndex node = 2; node < root; ++node) all.push_back(&join(node, "news"));
  for (const NodeIndex victim : {NodeIndex{5}, root}) {
    publish_for(4s, 1, "news", 1, {.bytes = 150'000});
    cluster->kill_and_reset(victim);
  }
  publish_for(6s, 1, "news", 1, {.bytes = 150'000});
  cluster->run_for(20s);
  for (const VirtualSubscriber* one : all)
    if (one->is_reading()) expect_all_in_order(*one);
}

TEST_F(Recovering, FreesItsMemoryOnceAGroupIsIdle) {
  start_with_root(4);
  const VirtualSubscriber& member = join(2, "news");
  publish_for(1s, 1, "news");
  EXPECT_GT(scribe_of(1).retained().bytes, 0U);
  cluster->run_for(50s);
  EXPECT_EQ(scribe_of(1).retained().bytes, 0U);
  publish_through_cut(1, 2, 8s);
  expect_only_delayed(member);
}

// Several names, publishers and subscribers in a random ring, through one random outage.
class RandomOutage : public Recovering, public testing::WithParamInterface<int> {};

TEST_P(RandomOutage, OnlyDelays) {
  config.seed = static_cast<std::uint64_t>(GetParam());
  Random random(config.seed);
  const auto size = static_cast<NodeIndex>(2 + random.below(random.chance(0.5) ? 8 : 40));
  const auto any_node = [&] { return static_cast<NodeIndex>(random.below(size)); };
  start(size);
  const std::string tag = std::to_string(config.seed);
  const std::array<std::string, 4> names{"one" + tag, "two" + tag, tag + ".x", tag + ".created"};
  ASSERT_FALSE(cluster->create(0, names[3], {}));
  const std::array publishers{any_node(), any_node()};
  std::vector<const VirtualSubscriber*> all;
  for (int copy = 0; copy < 2; ++copy)
    for (const std::string& name : {names[0], names[1], tag + ".*", names[3]})
      all.push_back(&join(any_node(), name));
  const auto stream_for = [&](Duration span) {
    for (const MonoTime end = cluster->now() + span; cluster->now() < end;
         cluster->run_for(200ms)) {
      for (std::size_t turn = 1; turn < 2 * names.size(); ++turn)
        if (const NodeIndex node = publishers.at(turn % 2); cluster->serves(node))
          cluster->send(node, {names.at(turn / 2)});
    }
  };
  stream_for(random.jittered(4s, 0.3));
  const Duration span = random.jittered(10s, 0.95);
  std::vector side{random.chance(0.5) ? publishers[1] : all[random.below(8)]->record().node};
  const bool is_split = random.chance(0.5);
  for (NodeIndex node = 0; node < size; ++node)
    if (is_split && node != side[0] && random.chance(0.4)) side.push_back(node);
  const std::uint64_t kind = random.below(6);
  SCOPED_TRACE(testing::Message() << "kind " << kind << ", " << side.size() << " of " << size
                                  << " peers from " << side[0] << ", " << span / 1ms << " ms at "
                                  << cluster->now().time_since_epoch() / 1ms);
  if (kind == 0) cluster->pause(side[0], span);
  if (kind == 1) cluster->cut_all(span);
  if (kind >= 2) kind < 4 ? cluster->cut(side, span) : cluster->stall(side, span);
  // TCP loses frames only with their connection, which its ends notice.
  cluster->after(span, [&] {
    for (NodeIndex from = 0; from < size && kind >= 1 && kind < 4; ++from) {
      for (NodeIndex to = 0; to < size; ++to) {
        const bool was_cut =
            kind == 1 || std::ranges::count(side, from) != std::ranges::count(side, to);
        const PeerRef peer = cluster->simulation().ref(to);
        if (was_cut && scribe_of(from).is_tree_neighbor(peer)) scribe_of(from).unreachable(peer);
      }
    }
  });
  const MonoTime back_at = cluster->now() + span;
  stream_for(random.chance(0.5) ? span / 2 : span + 4s);
  cluster->run_for(60s);

  EXPECT_TRUE(all_acknowledged());
  for (const VirtualSubscriber* one : all) {
    const SubscriberRecord& record = one->record();
    SCOPED_TRACE(record.name + " at " + std::to_string(record.node));
    std::map<std::pair<NodeIndex, std::string>, std::vector<std::size_t>> expected;
    decltype(expected) received;
    for (std::size_t number = 0; number < sent().size(); ++number)
      if (pattern_matches(record.name, sent()[number].name))
        expected[{sent()[number].node, sent()[number].name}].push_back(number);
    for (const std::size_t number : numbers(*one))
      received[{sent()[number].node, sent()[number].name}].push_back(number);
    EXPECT_TRUE(received == expected);
    EXPECT_TRUE(record.losses.empty())
        << "cause " << static_cast<int>(record.losses[0].cause) << ", count "
        << record.losses[0].count << " at " << record.losses[0].at.time_since_epoch() / 1ms;
    EXPECT_LE((record.received.back().at - back_at) / 1ms, 5000);
  }
}

INSTANTIATE_TEST_SUITE_P(Seeds, RandomOutage,
                         testing::Range(300,
                                        std::getenv("CANOPY_TEST_FULL") != nullptr ? 1300 : 330));

}  // namespace
}  // namespace canopy::sim
