// Regular publishers send straight to the members of a small best-effort group.
#include "sim/cluster/cluster_fixture.hpp"

namespace canopy::sim {
namespace {

class DirectPaths : public ClusterFixture {
 protected:
  static constexpr NodeIndex publisher = 1;

  // The root is 100 ms away from the other peers.
  VirtualSubscriber& start_path(const SubscriberSetup& setup = {}, NodeIndex peers = 4) {
    start(peers);
    root = add({.place = {1000, 0}, .id = PeerCluster::id_of("a")});
    cluster->run_for(3s);
    VirtualSubscriber& subscriber = join(2, "a", setup);
    publish_for(1s, publisher, "a");
    started_at = cluster->now();
    return subscriber;
  }

  const scribe::Counters& counters(NodeIndex node) {
    return cluster->simulation().peer(node).scribe().counters();
  }

  static std::uint64_t lost_by(const VirtualSubscriber& subscriber) {
    std::uint64_t lost = 0;
    for (const LossRecord& loss : subscriber.record().losses) lost += loss.count;
    return lost;
  }

  void expect_undisturbed(const VirtualSubscriber& subscriber) {
    cluster->run_for(4s);
    expect_all_in_order(subscriber);
    EXPECT_LT(longest_delay(subscriber, started_at), 1ms);
    EXPECT_EQ(lost_by(subscriber), 0U);
    EXPECT_TRUE(all_acknowledged());
  }

  NodeIndex root = 0;
  MonoTime started_at;
};

TEST_F(DirectPaths, BypassesTheRootAfterASecond) {
  const auto& subscriber = start_path();
  publish_for(3s, publisher, "a", 3);
  expect_undisturbed(subscriber);
  EXPECT_EQ(sent().back().answered_by, std::vector{root});
}

TEST_F(DirectPaths, CanBeTurnedOff) {
  config.overlay.scribe.sends_directly = false;
  const auto& subscriber = start_path();
  publish_for(1s, publisher, "a");
  EXPECT_GT(longest_delay(subscriber, started_at), 199ms);
}

TEST_F(DirectPaths, ReachesMembersBelowForwarders) {
  config.overlay.pastry.b = 1;
  config.overlay.pastry.leaf_set_size = 4;
  config.overlay.scribe.path_collapse = false;
  start_path({}, 20);
  std::vector<const VirtualSubscriber*> all;
  for (NodeIndex node = 3; node < 20; node += 3) all.push_back(&join(node, "a"));
  publish_for(2s, publisher, "a");
  for (const VirtualSubscriber* one : all) {
    EXPECT_EQ(one->record().received.size(), 20U);
    EXPECT_LT(longest_delay(*one), 3ms);
  }
}

TEST_F(DirectPaths, FailuresOfTheRootDelayNothing) {
  const auto& subscriber = start_path();
  for (const Duration span : {2s, 6s, 20s}) {
    cluster->pause(root, span);
    publish_for(span + 10s, publisher, "a");
    cluster->cut({root}, span);
    publish_for(span + 10s, publisher, "a");
    cluster->kill(root);
    publish_for(span, publisher, "a");
    cluster->restart(root);
    publish_for(10s, publisher, "a");
  }
  expect_undisturbed(subscriber);
}

TEST_F(DirectPaths, TheCrashOfTheRootGoesUnnoticed) {
  const auto& subscriber = start_path();
  cluster->kill(root);
  publish_for(2s, publisher, "a");
  cluster->run_for(40s);
  expect_all_in_order(subscriber);
  EXPECT_TRUE(subscriber.record().losses.empty());
}

TEST_F(DirectPaths, ASubscriberThatJoinsBeyondAPartitionIsToldOfWhatItStillAcknowledges) {
  start_path();
  cluster->cut({publisher}, 15s);
  publish_for(3s, publisher, "a");
  const auto& late = cluster->subscribe(3, "a");
  publish_for(20s, publisher, "a");
  cluster->run_for(60s);
  const auto is_owed = [&](const SentRecord& one) {
    return one.acknowledged() && one.sent_at > late.record().joined_at;
  };
  EXPECT_TRUE(!late.record().losses.empty() ||
              std::ssize(late.record().received) >= std::ranges::count_if(sent(), is_owed));
}

TEST_F(DirectPaths, ItsCrashDuringAPartitionHidesNoLossFromSubscribersThatJoinedBeyondIt) {
  start_path({}, 30);
  cluster->cut({0, publisher}, 30s);
  std::vector<const VirtualSubscriber*> late;
  while (late.size() < 24) {
    publish_for(500ms, publisher, "a");
    late.push_back(&cluster->subscribe(3, "a"));
  }
  cluster->kill(publisher);
  cluster->run_for(60s);
  for (const VirtualSubscriber* one : late) {
    const auto is_owed = [&](const SentRecord& message) {
      return message.acknowledged() && message.sent_at > one->record().joined_at;
    };
    EXPECT_TRUE(!one->record().losses.empty() || std::ranges::none_of(sent(), is_owed));
  }
}

TEST_F(DirectPaths, AMemberThatItCannotReachIsToldOrServed) {
  start_path();
  for (const NodeIndex node : {NodeIndex{3}, root}) {
    const auto& subscriber = join(node, "a");
    publish_for(25s, publisher, "a");
    cluster->degrade_links({}, 60s);
    cluster->simulation().network().clog(publisher, node, cluster->now() + 60s);
    cluster->simulation().network().clog(node, publisher, cluster->now() + 60s);
    publish_for(12s, publisher, "a");
    cluster->run_for(1s);
    EXPECT_TRUE(!subscriber.record().losses.empty() || numbers(subscriber).size() == 370) << node;
    publish_for(80s, publisher, "a");
    EXPECT_LT(subscriber.record().losses.size(), 8U);
  }
}

TEST_F(DirectPaths, ASiteWithTheRootAndAMemberIsCutOff) {
  const auto& subscriber = start_path();
  const NodeIndex far = add({.place = {1000, 0}});
  const auto& distant = join(far, "a");
  for (const Duration span : {3s, 8s, 40s}) {
    cluster->cut({root, far}, span);
    publish_for(span + 15s, publisher, "a");
  }
  expect_undisturbed(subscriber);
  EXPECT_EQ(numbers(distant).back(), sent().size() - 1);
}

TEST_F(DirectPaths, ASubscriberResumesAcrossHandovers) {
  const auto& subscriber = start_path();
  auto& resuming = join(3, "a", {.resumes = true});
  publish_for(1s, publisher, "a");
  resuming.leave();
  cluster->stop(root);
  publish_for(6s, publisher, "a");
  cluster->restart(root);
  publish_for(6s, publisher, "a");
  resuming.resume(0);
  expect_undisturbed(subscriber);
  EXPECT_TRUE(subscriber.record().losses.empty());
  EXPECT_TRUE(resuming.record().losses.empty());
  EXPECT_EQ(numbers(resuming).size(), 130U);
}

TEST_F(DirectPaths, ASubscriberResumesAcrossPathsThatHaveEnded) {
  start_path();
  auto& resuming = join(3, "a", {.resumes = true});
  resuming.leave();
  for (const NodeIndex node : {0, 1, 2}) {
    publish_for(3s, node, "a");
    EXPECT_GT(counters(node).direct_messages, 15U) << node;
  }
  cluster->run_for(15s);
  resuming.resume(3);
  cluster->run_for(3s);
  EXPECT_EQ(numbers(resuming).size(), 90U);
  EXPECT_TRUE(resuming.record().losses.empty());
}

TEST_F(DirectPaths, ASubscriberThatResumesAtAFartherPeerGetsNothingTwice) {
  auto& resuming = start_path({.resumes = true});
  join(root, "a");
  cluster->send(publisher, {"a", "a"});
  cluster->run_for(10ms);
  resuming.leave();
  resuming.resume(root);
  publish_for(1s, publisher, "a");
  cluster->run_for(1s);
  expect_all_in_order(resuming);
}

TEST_F(DirectPaths, SeveralPublishersAllBypassTheRoot) {
  const auto& subscriber = start_path({}, 6);
  const auto publish_everywhere = [this](Duration span) {
    for (const MonoTime end = cluster->now() + span; cluster->now() < end;)
      for (const NodeIndex node : {0, 1, 3, 4}) publish_for(100ms, node, "a");
  };
  publish_everywhere(2s);
  started_at = cluster->now();
  publish_everywhere(10s);
  cluster->run_for(1s);
  EXPECT_EQ(numbers(subscriber).size(), sent().size());
  EXPECT_LT(longest_delay(subscriber, started_at), 1ms);
}

TEST_F(DirectPaths, TheLastMessageIsTheLatestOfAllPublishers) {
  // The earlier publisher's path ends first in one round, and last in the other.
  for (const bool stops_latest : {false, true}) {
    start_path();
    publish_for(2s, 0, "a");
    if (stops_latest) cluster->stop(0);
    for (const Duration wait : {1s, 8s, 5s}) {
      cluster->run_for(wait);
      auto& late = join(3, "a", {.last = true});
      cluster->run_for(1s);
      EXPECT_EQ(numbers(late), std::vector{sent().size() - 1}) << wait;
      late.leave();
    }
    TearDown();
  }
}

TEST_F(DirectPaths, AMemberFetchesAPathThatCameAndWentDuringItsOutage) {
  const auto& subscriber = start_path();
  join(3, "a");
  cluster->run_for(15s);
  cluster->cut({2}, 18s);
  publish_for(3s, 0, "a");
  cluster->run_for(25s);
  expect_all_in_order(subscriber);
  EXPECT_TRUE(subscriber.record().losses.empty());
}

TEST_F(DirectPaths, AnIdleHostWithASlowLinkDoesNotLimitTheGroupsWhoseRootItIs) {
  const auto pattern_tree = scribe::filter_group(PeerCluster::full_name("a.*"));
  for (const bool is_pattern : {false, true}) {
    for (const NodeIndex publishers : {1U, 2U}) {
      SCOPED_TRACE(testing::Message() << "pattern " << is_pattern << ", publishers " << publishers);
      start(3);
      root = add_root(is_pattern ? scribe::group_id(pattern_tree, Id::bits)
                                 : PeerCluster::id_of("a.x"));
      limit_links(12'500'000);
      cluster->simulation().links().set_rates(root, {250'000, 250'000});
      const auto& subscriber = join(2, is_pattern ? "a.*" : "a.x");
      for (int step = 0; step < 2000; ++step) {
        if (step == 1500) started_at = cluster->now();
        cluster->send(step % publishers, {"a.x"}, {.bytes = 20'000});
        cluster->run_for(10ms);
      }
      cluster->run_for(1s);
      EXPECT_EQ(numbers(subscriber).size(), sent().size());
      EXPECT_LT(longest_delay(subscriber, started_at), 100ms);
      TearDown();
    }
  }
}

TEST_F(DirectPaths, AHungPublisherDelaysNoOther) {
  start_path();
  cluster->pause(publisher, 10s);
  cluster->send(0, {"a"});
  cluster->run_for(1s);
  EXPECT_TRUE(all_acknowledged());
  cluster->run_for(7s);
  publish_for(3s, publisher, "a");
}

TEST_F(DirectPaths, ItsStopIsNoLossButItsCrashIsReported) {
  const auto& subscriber = start_path();
  cluster->stop(publisher);
  publish_for(20s, 0, "a");
  EXPECT_TRUE(subscriber.record().losses.empty());
  cluster->kill(0);
  cluster->run_for(20s);
  expect_all_in_order(subscriber);
  EXPECT_EQ(subscriber.record().losses.size(), 1U);
  EXPECT_EQ(numbers(join(3, "a", {.last = true})).size(), 0U);
  cluster->run_for(1s);
  EXPECT_EQ(cluster->history().subscribers.back().received.at(0).number, sent().size() - 1);
}

TEST_F(DirectPaths, TheLastMessageIsFoundDuringAndAfterThePath) {
  start_path();
  publish_for(1s, publisher, "a", 3);
  for (const NodeIndex node : {3, 0}) {
    const auto& late = join(node, "a", {.last = true});
    cluster->run_for(20s);
    EXPECT_EQ(numbers(late), std::vector{sent().size() - 1});
  }
}

TEST_F(DirectPaths, ARootThatHasJustRestartedGivesNoReplacedMessage) {
  for (const bool crashes : {false, true}) {
    SCOPED_TRACE(crashes);
    start(4);
    root = add_root(PeerCluster::id_of("a"));
    join(0, "a");
    for (const NodeIndex node : {root, 2U, 1U}) publish_for(1s, node, "a");
    crashes ? cluster->kill_and_reset(root) : cluster->stop(root);
    run_until([&] { return cluster->simulation().state(root) != NodeState::running; });
    cluster->run_for(3s);
    cluster->restart(root);
    run_until([&] { return cluster->serves(root); });
    const auto& late = join(3, "a", {.last = true});
    cluster->run_for(5s);
    EXPECT_EQ(numbers(late), std::vector{sent().size() - 1});
    TearDown();
  }
}

TEST_F(DirectPaths, TheLastMessageSurvivesThePublisher) {
  for (config.seed = 1; config.seed <= 24; ++config.seed) {
    SCOPED_TRACE(config.seed);
    config.refusals = config.seed % 2 == 0;
    auto& subscriber = start_path();
    if (config.seed % 4 < 2) {
      join(publisher, "a");
      subscriber.leave();
    }
    publish_for(3s, publisher, "a");
    cluster->run_for(3s);
    config.seed % 3 == 0 ? cluster->pause(publisher, 2s) : cluster->kill(publisher);
    cluster->run_for(static_cast<int>(config.seed / 4) * 700ms);
    const auto& late = join(3, "a", {.last = true});
    cluster->run_for(10s);
    EXPECT_EQ(numbers(late), std::vector{sent().size() - 1});
  }
}

TEST_F(DirectPaths, APausedMemberHoldsUpNobodyAndCatchesUp) {
  const auto& subscriber = start_path();
  const auto& paused = join(3, "a");
  cluster->pause(3, 2500ms);
  publish_for(4s, publisher, "a");
  expect_undisturbed(subscriber);
  EXPECT_EQ(numbers(paused).size(), 40U);
  for (const SentRecord& one : std::span(sent()).last(40))
    EXPECT_LT(one.completed_at - one.sent_at, 100ms);
}

TEST_F(DirectPaths, WaitsForAFullSubscriber) {
  auto& subscriber = start_path({.queue_messages_max = 10, .flow = FlowPolicy::wait});
  subscriber.stall(15s);
  publish_for(10s, publisher, "a", 1, {.bytes = 400'000});
  EXPECT_LT(std::ranges::count_if(sent(), &SentRecord::acknowledged), 30);
  cluster->run_for(10s);
  expect_all_in_order(subscriber);
  EXPECT_TRUE(all_acknowledged());
}

TEST_F(DirectPaths, SendsAgainWhatALinkHasLost) {
  const auto& subscriber = start_path();
  cluster->degrade_links({.loss = 0.05, .duplication = 0.05}, 20s);
  publish_for(22s, publisher, "a");
  expect_all_in_order(subscriber);
  EXPECT_GT(counters(publisher).publish_retries, 0U);
}

TEST_F(DirectPaths, ABusyStreamToSeveralMachinesGetsARelayPlan) {
  const auto& subscriber = start_path();
  limit_links(2'000'000);
  join(0, "a");
  join(3, "a");
  publish_for(3s, publisher, "a", 1, {.bytes = 150'000});
  cluster->run_for(3s);
  expect_all_in_order(subscriber);
  EXPECT_GT(counters(root).plans_started, 0U);
}

// The daemon's links then let quiet groups pass. Those of the simulator only count the lanes.
TEST_F(DirectPaths, ABacklogOfManyGroupsWaitsInTheirOwnLanes) {
  const auto& quiet = start_path();
  limit_links(200'000);
  for (int group = 0; group < 40; ++group) join(2, std::to_string(group));
  const auto publish_to_all = [&](std::size_t bytes) {
    for (int round = 0; round < 20; ++round) {
      for (int group = 0; group < 40; ++group)
        cluster->send(publisher, {std::to_string(group)}, {.bytes = bytes});
      publish_for(100ms, publisher, "a");
    }
  };
  publish_to_all(20);
  publish_to_all(1500);
  const Id bundles{};
  EXPECT_GT(cluster->simulation().links().backlog(publisher, 2), 500'000U);
  EXPECT_LT(cluster->simulation().links().backlog(publisher, 2, &bundles), 100'000U);
  cluster->run_for(10s);
  EXPECT_EQ(quiet.record().received.size(), 50U);
}

TEST_F(DirectPaths, AnIdleGroupCausesNoTraffic) {
  start_path();
  const auto path_frames = [this] {
    cluster->run_for(13s);
    std::uint64_t frames = 0;
    for (const TrafficByType& type : cluster->simulation().traffic())
      if (type.type.starts_with("Direct")) frames += type.sent.messages;
    return frames;
  };
  const std::uint64_t before = path_frames();
  EXPECT_GT(before, 0U);
  EXPECT_EQ(path_frames(), before);
}

}  // namespace
}  // namespace canopy::sim
