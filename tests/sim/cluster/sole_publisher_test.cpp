// A group's only publisher borrows the numbering, and sends straight to the members.
#include "sim/cluster/cluster_fixture.hpp"

namespace canopy::sim {
namespace {

class SolePublisher : public ClusterFixture {
 protected:
  static constexpr NodeIndex publisher = 1;

  // The root is 100 ms away from the other peers.
  VirtualSubscriber& start_loan(const SubscriberSetup& setup = {}, NodeIndex peers = 4) {
    start(peers);
    root = add({.place = {1000, 0}, .id = PeerCluster::id_of("a")});
    cluster->run_for(3s);
    VirtualSubscriber& subscriber = join(2, "a", setup);
    publish_for(1s, publisher, "a");
    lent_at = cluster->now();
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
    EXPECT_LT(longest_delay(subscriber, lent_at), 1ms);
    EXPECT_EQ(lost_by(subscriber), 0U);
    EXPECT_TRUE(all_acknowledged());
  }

  NodeIndex root = 0;
  MonoTime lent_at;
};

TEST_F(SolePublisher, BypassesTheRootAfterASecond) {
  const auto& subscriber = start_loan();
  publish_for(3s, publisher, "a", 3);
  expect_undisturbed(subscriber);
  EXPECT_EQ(sent().back().answered_by, std::vector{root});
}

TEST_F(SolePublisher, CanBeTurnedOff) {
  config.overlay.scribe.borrows = false;
  const auto& subscriber = start_loan();
  publish_for(1s, publisher, "a");
  EXPECT_GT(longest_delay(subscriber, lent_at), 199ms);
}

TEST_F(SolePublisher, ReachesMembersBelowForwarders) {
  config.overlay.pastry.b = 1;
  config.overlay.pastry.leaf_set_size = 4;
  config.overlay.scribe.path_collapse = false;
  start_loan({}, 20);
  std::vector<const VirtualSubscriber*> all;
  for (NodeIndex node = 3; node < 20; node += 3) all.push_back(&join(node, "a"));
  publish_for(2s, publisher, "a");
  for (const VirtualSubscriber* one : all) {
    EXPECT_EQ(one->record().received.size(), 20U);
    EXPECT_LT(longest_delay(*one), 3ms);
  }
}

TEST_F(SolePublisher, FailuresOfTheRootDelayNothing) {
  const auto& subscriber = start_loan();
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

TEST_F(SolePublisher, TheCrashOfTheRootGoesUnnoticed) {
  const auto& subscriber = start_loan();
  cluster->kill(root);
  publish_for(2s, publisher, "a");
  cluster->run_for(40s);
  expect_all_in_order(subscriber);
  EXPECT_TRUE(subscriber.record().losses.empty());
}

TEST_F(SolePublisher, ASubscriberThatJoinsBeyondAPartitionIsToldOfWhatItStillAcknowledges) {
  start_loan();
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

TEST_F(SolePublisher, ItsCrashDuringAPartitionHidesNoLossFromSubscribersThatJoinedBeyondIt) {
  start_loan({}, 30);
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

TEST_F(SolePublisher, AMemberThatItCannotReachIsToldOrServed) {
  start_loan();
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

TEST_F(SolePublisher, ASiteWithTheRootAndAMemberIsCutOff) {
  const auto& subscriber = start_loan();
  const NodeIndex far = add({.place = {1000, 0}});
  const auto& distant = join(far, "a");
  for (const Duration span : {3s, 8s, 40s}) {
    cluster->cut({root, far}, span);
    publish_for(span + 15s, publisher, "a");
  }
  expect_undisturbed(subscriber);
  EXPECT_EQ(numbers(distant).back(), sent().size() - 1);
}

TEST_F(SolePublisher, HandoversKeepCountsExact) {
  const auto& subscriber = start_loan();
  auto& resuming = join(3, "a", {.resumes = true, .has_cursor = false});
  publish_for(1s, publisher, "a");
  resuming.leave();
  cluster->stop(root);
  publish_for(6s, publisher, "a");
  cluster->restart(root);
  publish_for(6s, publisher, "a");
  resuming.resume(0);
  expect_undisturbed(subscriber);
  EXPECT_TRUE(subscriber.record().losses.empty());
  EXPECT_EQ(resuming.record().losses.size(), 1U);
  EXPECT_EQ(lost_by(resuming), 120U);
}

TEST_F(SolePublisher, CountsStayExactAcrossSeveralLoans) {
  start_loan();
  auto& resuming = join(3, "a", {.resumes = true, .has_cursor = false});
  resuming.leave();
  for (const NodeIndex node : {0, 1, 2}) {
    publish_for(20s, node, "a");
    EXPECT_GT(counters(node).loan_messages, 20U) << node;
  }
  cluster->run_for(30s);
  resuming.resume(3);
  cluster->run_for(1s);
  EXPECT_EQ(lost_by(resuming), 600U);
}

TEST_F(SolePublisher, ASubscriberThatResumesAtAFartherPeerGetsNothingTwice) {
  auto& resuming = start_loan({.resumes = true});
  join(root, "a");
  cluster->send(publisher, {"a", "a"});
  cluster->run_for(10ms);
  resuming.leave();
  resuming.resume(root);
  publish_for(1s, publisher, "a");
  cluster->run_for(1s);
  expect_all_in_order(resuming);
}

TEST_F(SolePublisher, TwoPublishersUseTheTree) {
  const auto& subscriber = start_loan();
  for (NodeIndex step = 0; step < 600; ++step) publish_for(100ms, step / 3 % 2, "a");
  cluster->run_for(1s);
  EXPECT_EQ(numbers(subscriber).size(), sent().size());
  EXPECT_EQ(counters(0).loans_taken + counters(1).loans_taken, 1U);
}

TEST_F(SolePublisher, AHungBorrowerDelaysAnotherPublisherBriefly) {
  start_loan();
  cluster->pause(publisher, 10s);
  cluster->send(0, {"a"});
  cluster->run_for(3500ms);
  EXPECT_TRUE(all_acknowledged());
  cluster->run_for(7s);
  publish_for(3s, publisher, "a");
}

TEST_F(SolePublisher, ItsStopIsNoLossButItsCrashIsReported) {
  const auto& subscriber = start_loan();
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

TEST_F(SolePublisher, TheLastMessageIsFoundDuringAndAfterTheLoan) {
  start_loan();
  publish_for(1s, publisher, "a", 3);
  for (const NodeIndex node : {3, 0}) {
    const auto& late = join(node, "a", {.last = true});
    cluster->run_for(20s);
    EXPECT_EQ(numbers(late), std::vector{sent().size() - 1});
  }
}

TEST_F(SolePublisher, TheLastMessageSurvivesTheBorrower) {
  for (config.seed = 1; config.seed <= 24; ++config.seed) {
    SCOPED_TRACE(config.seed);
    config.refusals = config.seed % 2 == 0;
    auto& subscriber = start_loan();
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

TEST_F(SolePublisher, APausedMemberHoldsUpNobodyAndCatchesUp) {
  const auto& subscriber = start_loan();
  const auto& paused = join(3, "a");
  cluster->pause(3, 2500ms);
  publish_for(4s, publisher, "a");
  expect_undisturbed(subscriber);
  EXPECT_EQ(numbers(paused).size(), 40U);
  for (const SentRecord& one : std::span(sent()).last(40))
    EXPECT_LT(one.completed_at - one.sent_at, 100ms);
}

TEST_F(SolePublisher, WaitsForAFullSubscriber) {
  auto& subscriber = start_loan({.queue_messages_max = 10, .flow = FlowPolicy::wait});
  subscriber.stall(15s);
  publish_for(10s, publisher, "a", 1, {.bytes = 400'000});
  EXPECT_LT(std::ranges::count_if(sent(), &SentRecord::acknowledged), 30);
  cluster->run_for(10s);
  expect_all_in_order(subscriber);
  EXPECT_TRUE(all_acknowledged());
}

TEST_F(SolePublisher, SendsAgainWhatALinkHasLost) {
  const auto& subscriber = start_loan();
  cluster->degrade_links({.loss = 0.05, .duplication = 0.05}, 20s);
  publish_for(22s, publisher, "a");
  expect_all_in_order(subscriber);
  EXPECT_GT(counters(publisher).publish_retries, 0U);
}

TEST_F(SolePublisher, ABusyStreamToSeveralMachinesGetsARelayPlan) {
  const auto& subscriber = start_loan();
  limit_links(2'000'000);
  join(0, "a");
  join(3, "a");
  publish_for(3s, publisher, "a", 1, {.bytes = 150'000});
  cluster->run_for(3s);
  expect_all_in_order(subscriber);
  EXPECT_GT(counters(root).plans_started, 0U);
}

// The daemon's links then let quiet groups pass. Those of the simulator only count the lanes.
TEST_F(SolePublisher, ABacklogOfManyGroupsWaitsInTheirOwnLanes) {
  const auto& quiet = start_loan();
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

TEST_F(SolePublisher, AnIdleGroupCausesNoTraffic) {
  start_loan();
  const auto loan_frames = [this] {
    cluster->run_for(13s);
    std::uint64_t frames = 0;
    for (const TrafficByType& type : cluster->simulation().traffic())
      if (type.type.starts_with("Loan")) frames += type.sent.messages;
    return frames;
  };
  const std::uint64_t before = loan_frames();
  EXPECT_GT(before, 0U);
  EXPECT_EQ(loan_frames(), before);
}

}  // namespace
}  // namespace canopy::sim
