// Subscribers that reconnect get what they have missed from the publishers' memory.
#include <cstdlib>

#include <canopy/pattern.hpp>

#include "sim/cluster/cluster_fixture.hpp"

namespace canopy::sim {
namespace {

bool is_full_run() { return std::getenv("CANOPY_TEST_FULL") != nullptr; }

class Resuming : public ClusterFixture {
 protected:
  const scribe::Counters& counters(NodeIndex node) {
    return cluster->simulation().peer(node).scribe().counters();
  }
  void expect_only_delayed(const VirtualSubscriber& subscriber) {
    expect_all_in_order(subscriber);
    EXPECT_EQ(subscriber.record().losses.size(), 0U) << subscriber.record().name;
  }
  std::vector<std::size_t> acknowledged(const std::string& pattern) const {
    std::vector<std::size_t> all;
    for (std::size_t number = 0; number < sent().size(); ++number)
      if (sent()[number].acknowledged() && pattern_matches(pattern, sent()[number].name))
        all.push_back(number);
    return all;
  }
  // Every peer that serves publishes, and subscribers return to their own peers at once.
  void work_until(const std::vector<VirtualSubscriber*>& subscribers,
                  const std::function<bool()>& holds) {
    const MonoTime end = cluster->now() + 60s;
    do {
      ASSERT_LT(cluster->now(), end);
      for (VirtualSubscriber* one : subscribers)
        if (one->can_resume() && cluster->serves(one->record().node))
          one->resume(one->record().node);
      for (NodeIndex node = 0; node < cluster->size(); ++node)
        if (cluster->serves(node)) cluster->send(node, {"news.x"});
      if (const auto node =
              static_cast<NodeIndex>(random.below(std::uint64_t{4} * cluster->size()));
          stall_max != 0s && node < cluster->size() &&
          cluster->simulation().state(node) == NodeState::running)
        cluster->pause(node,
                       Duration(1 + random.below(static_cast<std::uint64_t>(stall_max.count()))));
      cluster->run_for(100ms);
    } while (!holds());
  }

  // The group is created with this mode, if it is one.
  void restart_in_turn(NodeIndex peers, NodeIndex rounds, GroupMode mode) {
    SCOPED_TRACE(testing::Message()
                 << peers << " peers, mode " << static_cast<int>(mode) << ", seed " << config.seed);
    random = Random(config.seed);
    start(peers);
    if (mode != GroupMode{}) {
      ASSERT_FALSE(cluster->create(1, "news.x", {mode}));
    }
    std::vector<VirtualSubscriber*> all;
    for (NodeIndex node = 0; node < peers; ++node)
      for (const char* name : {"news.x", "news.*"})
        all.push_back(&join(node, name, {.resumes = true}));
    all.push_back(&join(1, "news.x", {.queue_group = "q", .resumes = true}));
    for (NodeIndex turn = 0; turn < rounds * peers; ++turn) {
      const NodeIndex node = turn % peers;
      work_until(all, [&] { return cluster->serves(node); });
      cluster->stop(node);
      work_until(all, [&] { return cluster->simulation().stopped(node); });
      cluster->restart(node);
      work_until(all, [&] { return cluster->is_ready(node); });
    }
    work_until(all, [&] { return std::ranges::all_of(all, &VirtualSubscriber::is_reading); });
    cluster->run_for(5s);
    for (const VirtualSubscriber* one : all) expect_all_acknowledged(*one);
    TearDown();
  }

  void expect_all_acknowledged(const VirtualSubscriber& subscriber) const {
    std::vector<std::size_t> got = numbers(subscriber);
    std::ranges::sort(got);
    std::vector<std::size_t> missing;
    const SubscriberRecord& record = subscriber.record();
    std::ranges::set_difference(acknowledged(record.name), got, std::back_inserter(missing));
    SCOPED_TRACE(testing::Message()
                 << record.name << " at " << record.node << " " << record.queue_group);
    EXPECT_EQ(missing, std::vector<std::size_t>());
    const bool may_be_warned = allows_warned_workers && !record.queue_group.empty();
    for (const LossRecord& loss : record.losses) EXPECT_TRUE(may_be_warned && loss.count == 0);
  }

  bool allows_warned_workers = false;
  Duration stall_max{};  // of the pauses with which work_until() hits random peers
  Random random{1};
};

TEST_F(Resuming, ASubscriberReturnsToAnyPeerWithinTwentySeconds) {
  for (const char* name : {"news.x", "news.*"}) {
    for (const bool is_killed : {false, true}) {
      start(6);
      VirtualSubscriber& member = join(2, name, {.resumes = true});
      publish_for(3s, 1, "news.x");
      is_killed ? cluster->kill(2) : cluster->stop(2);
      publish_for(10s, 1, "news.x");
      publish_for(10s, 3, "news.x");  // it has published nothing before
      member.resume(4);
      publish_for(3s, 1, "news.x");
      cluster->run_for(2s);
      EXPECT_EQ(numbers(member).size(), sent().size()) << name;
      EXPECT_EQ(member.record().losses.size(), 0U) << name;
      TearDown();
    }
  }
}

TEST_F(Resuming, APatternResumesCreatedGroupsOfEveryMode) {
  for (const GroupMode mode : {GroupMode::best_effort, GroupMode::ordered, GroupMode::durable}) {
    for (const bool is_killed : {false, true}) {
      SCOPED_TRACE(testing::Message() << "mode " << static_cast<int>(mode) << ", " << is_killed);
      start(6);
      for (const char* name : {"news.busy", "news.late"}) {
        add_root(PeerCluster::id_of(name));
        ASSERT_FALSE(cluster->create(1, name, {mode}));
      }
      VirtualSubscriber& pattern = join(2, "news.*", {.resumes = true});
      const auto publish_in_turn = [this](const char* name) {
        for (int round = 0; round < 20; ++round)
          for (const NodeIndex node : {1U, 3U, 5U}) publish_for(100ms, node, name, 2);
      };
      publish_in_turn("news.busy");
      is_killed ? cluster->kill(2) : cluster->stop(2);
      publish_in_turn("news.busy");
      publish_in_turn("news.late");
      pattern.resume(4);
      publish_in_turn("news.busy");
      cluster->run_for(2s);
      EXPECT_EQ(numbers(pattern).size(), sent().size());
      EXPECT_EQ(pattern.record().losses.size(), 0U);
      TearDown();
    }
  }
}

TEST_F(Resuming, AnOutageOnlyDelaysAPatternThatMatchesADurableGroup) {
  start(6);
  add_root(PeerCluster::id_of("news.x"));
  ASSERT_FALSE(cluster->create(1, "news.x", {GroupMode::durable}));
  const VirtualSubscriber& pattern = join(2, "news.*");
  const VirtualSubscriber& reader = join(2, "news.x");
  publish_for(2s, 1, "news.x");
  cluster->cut({2}, 10s);
  publish_for(15s, 1, "news.x");
  cluster->run_for(5s);
  expect_only_delayed(pattern);
  expect_only_delayed(reader);
}

TEST_F(Resuming, APatternGetsWhatItsPeerIsStoringWhenItStops) {
  start(4);
  add_root(PeerCluster::id_of("news.x"));
  ASSERT_FALSE(cluster->create(1, "news.x", {GroupMode::durable}));
  VirtualSubscriber& pattern = join(2, "news.*", {.resumes = true});
  publish_for(1s, 2, "news.x");
  cluster->run_for(1s);
  cluster->send(2, {"news.x"});
  cluster->run_for(100us);
  cluster->stop(2);
  cluster->run_for(10s);
  pattern.resume(3);
  cluster->run_for(5s);
  EXPECT_TRUE(all_acknowledged());
  expect_only_delayed(pattern);
}

TEST_F(Resuming, APatternThatBeganInAnotherPeersOutageLosesNothing) {
  start(4);
  cluster->kill(3);
  cluster->run_for(8s);
  VirtualSubscriber& pattern = join(1, "news.*", {.resumes = true});
  publish_for(1s, 0, "news.x");
  pattern.leave();
  publish_for(1s, 0, "news.x");
  pattern.resume(2);
  cluster->run_for(10s);
  expect_all_in_order(pattern);
}

TEST_F(Resuming, AGroupIsCreatedWhileItsSubscriberIsAway) {
  for (const GroupMode mode : {GroupMode::ordered, GroupMode::durable}) {
    SCOPED_TRACE(testing::Message() << "mode " << static_cast<int>(mode));
    start(6);
    add_root(PeerCluster::id_of("news"));
    VirtualSubscriber& member = join(2, "news", {.resumes = true});
    const auto publish_in_turn = [this] {
      for (int round = 0; round < 10; ++round)
        for (const NodeIndex node : {1U, 3U}) publish_for(100ms, node, "news");
    };
    publish_in_turn();
    cluster->kill(2);
    publish_in_turn();
    ASSERT_EQ(cluster->create(1, "news", {mode}), errc::unconfirmed);
    for (const NodeIndex node : {4U, 5U}) {
      publish_in_turn();
      member.resume(node);
      publish_in_turn();
      if (node == 4) member.leave();
    }
    cluster->run_for(2s);
    expect_all_in_order(member);
    EXPECT_EQ(member.record().losses.size(), 0U);
    TearDown();
  }
}

TEST_F(Resuming, ALongerAbsenceIsReported) {
  for (const char* name : {"news.x", "news.*"}) {
    start(5);
    join(3, "news.x");
    VirtualSubscriber& member = join(2, name, {.resumes = true});
    publish_for(2s, 1, "news.x");
    cluster->kill(2);
    publish_for(150s, 1, "news.x");
    member.resume(4);
    cluster->run_for(10s);
    EXPECT_LT(numbers(member).size(), sent().size());
    EXPECT_FALSE(member.record().losses.empty()) << name;
    TearDown();
  }
}

TEST_F(Resuming, TheEndOfThePublishersPeerIsReported) {
  start(6);
  add_root(PeerCluster::id_of("news"));
  VirtualSubscriber& member = join(2, "news", {.resumes = true});
  join(3, "news");
  publish_for(1s, 1, "news");
  member.leave();
  publish_for(2s, 1, "news");
  cluster->kill_and_reset(1);
  cluster->run_for(3s);
  member.resume(4);
  cluster->run_for(40s);
  EXPECT_FALSE(member.record().losses.empty());
}

TEST_F(Resuming, AGroupThatIsFoundedAgainAtOnceIsReported) {
  for (const NodeIndex peers : {1U, 2U}) {
    config.refusals = true;
    start(peers);
    VirtualSubscriber& member = cluster->subscribe(0, "news", {.resumes = true});
    while (!member.is_reading()) cluster->run_for(1ms);
    member.leave();
    cluster->send(0, {"news"});
    while (!all_acknowledged()) cluster->run_for(1ms);
    for (NodeIndex node = 0; node < peers; ++node) cluster->kill_and_reset(node);
    cluster->run_for(5ms);
    for (NodeIndex node = 0; node < peers; ++node) cluster->restart(node);
    while (!cluster->serves(0)) cluster->run_for(1ms);
    member.resume(0);
    cluster->run_for(40s);
    EXPECT_FALSE(member.record().losses.empty()) << peers;
    TearDown();
  }
}

TEST_F(Resuming, AThousandSubscribersCostThePublisherFewResends) {
  start(5);
  add_root(PeerCluster::id_of("news"));
  std::vector<VirtualSubscriber*> all;
  all.reserve(1000);
  for (int count = 0; count < 1000; ++count)
    all.push_back(&cluster->subscribe(2, "news", {.resumes = true}));
  cluster->run_for(2s);
  publish_for(1s, 1, "news");
  cluster->run_for(100ms);
  const std::size_t before = sent().size();
  cluster->kill(2);
  publish_for(10s, 1, "news", 1, {.bytes = 1000});
  const std::size_t missed = sent().size() - before;
  for (std::size_t i = 0; i < all.size(); ++i) {
    all[i]->resume(3);
    if (i % 10 == 9) cluster->run_for(20ms);
  }
  cluster->run_for(3s);
  for (const VirtualSubscriber* one : all) expect_only_delayed(*one);
  RecordProperty("missed", static_cast<int>(missed));
  RecordProperty("resent", static_cast<int>(counters(1).messages_resent));
  EXPECT_LE(counters(1).messages_resent, 3 * missed);
}

TEST_F(Resuming, GivesNothingOfADeletedPredecessor) {
  for (const char* name : {"news.x", "news.*"}) {
    start(5);
    ASSERT_FALSE(cluster->create(1, "news.x", {}));
    VirtualSubscriber& member = join(2, name, {.resumes = true});
    join(3, "news.x");
    publish_for(1s, 1, "news.x");
    cluster->run_for(1s);
    cluster->kill(2);
    const std::vector<std::size_t> before = numbers(member);
    publish_for(6s, 1, "news.x");
    ASSERT_FALSE(cluster->remove(1, "news.x"));
    ASSERT_FALSE(cluster->create(1, "news.x", {}));
    member.resume(4);
    cluster->run_for(10s);
    EXPECT_EQ(numbers(member), before) << name;
    EXPECT_FALSE(member.record().losses.empty()) << name;
  }
  start(1);  // the checker knows of only one group for each name
}

// The peer has only its disk, or its neighbours' records, to tell it when the group was replaced.
TEST_F(Resuming, ARestartedPeerReplaysTheGroupButNotItsPredecessor) {
  for (const bool has_disks : {true, false}) {
    SCOPED_TRACE(has_disks);
    config.disks = has_disks;
    start(4);
    ASSERT_FALSE(cluster->create(1, "news", {}));
    VirtualSubscriber& early = join(2, "news", {.resumes = true});
    join(3, "news");
    publish_for(1s, 1, "news");
    cluster->run_for(1s);
    early.leave();
    const std::size_t seen = sent().size();
    publish_for(1s, 1, "news");
    ASSERT_FALSE(cluster->remove(1, "news"));
    ASSERT_FALSE(cluster->create(1, "news", {}));
    const std::size_t of_predecessor = sent().size();
    VirtualSubscriber& late = join(2, "news", {.resumes = true});
    publish_for(2s, 1, "news");
    cluster->stop(2);
    publish_for(5s, 1, "news");
    cluster->restart(2);
    publish_for(3s, 1, "news");
    for (VirtualSubscriber* one : {&early, &late}) one->resume(2);
    cluster->run_for(5s);
    EXPECT_EQ(numbers(late).size(), sent().size() - of_predecessor);
    EXPECT_EQ(late.record().losses.size(), 0U);
    for (const std::size_t number : numbers(early))
      EXPECT_TRUE(number < seen || number >= of_predecessor) << number;
    EXPECT_FALSE(early.record().losses.empty());
  }
  start(1);  // the checker knows of only one group for each name
}

TEST_F(Resuming, GivesAPatternNothingOfAGroupThatItMayNotJoin) {
  start(6);
  ASSERT_FALSE(cluster->create(1, "news.secret", {GroupMode::best_effort, {1, 3}}));
  join(3, "news.secret");
  VirtualSubscriber& stranger = join(2, "news.*", {.resumes = true});
  cluster->kill(2);
  publish_for(6s, 1, "news.secret");
  stranger.resume(4);
  publish_for(6s, 1, "news.secret");
  EXPECT_EQ(numbers(stranger).size(), 0U);
}

TEST_F(Resuming, JobsWaitForAWorkerThatIsAway) {
  for (const bool is_killed : {false, true}) {
    start(5);
    VirtualSubscriber& worker = join(2, "jobs", {.queue_group = "q", .resumes = true});
    publish_for(1s, 1, "jobs");
    cluster->run_for(100ms);
    is_killed ? cluster->kill(2) : cluster->stop(2);
    publish_for(18s, 1, "jobs");
    worker.resume(3);
    cluster->run_for(5s);
    const std::vector<std::size_t> got = numbers(worker);
    EXPECT_EQ(std::set(got.begin(), got.end()).size(), sent().size());
    EXPECT_TRUE(all_acknowledged());
    TearDown();
  }
}

// The other subscriber makes the publish a success, so the job must then be safe.
TEST_F(Resuming, AJobThatIsPublishedAsItsPeerStopsIsPassedOnOrFails) {
  for (const bool is_created : {false, true}) {
    for (const NodeIndex node : {0U, 1U, 2U}) {
      for (const Duration lead : {0ms, 1ms, 5ms, 30ms}) {
        SCOPED_TRACE(testing::Message() << is_created << ", " << node << ", " << lead.count());
        start(3);
        if (is_created) {
          ASSERT_FALSE(cluster->create(1, "jobs", {}));
        }
        join(node, "jobs", {.resumes = true});
        VirtualSubscriber& worker = join(node, "jobs", {.queue_group = "q", .resumes = true});
        publish_for(1s, node, "jobs");
        cluster->run_for(1s);
        cluster->send(node, {"jobs"});
        cluster->run_for(lead);
        cluster->stop(node);
        cluster->run_for(10s);
        worker.resume((node + 1) % 3);
        cluster->run_for(5s);
        if (sent().back().acknowledged()) {
          EXPECT_EQ(numbers(worker).back(), sent().size() - 1);
        }
        TearDown();
      }
    }
  }
}

// A NATS client gives a reply subject to get the log's acknowledgement.
TEST_F(Resuming, SoDoStoredJobsWithAReplySubject) {
  start(5);
  ASSERT_FALSE(cluster->create(1, "jobs", {GroupMode::durable}));
  VirtualSubscriber& worker = join(2, "jobs", {.queue_group = "q", .resumes = true});
  cluster->stop(2);
  publish_for(5s, 1, "jobs", 1, {.sender = 1, .expects_reply = true});
  worker.resume(3);
  cluster->run_for(5s);
  expect_all_acknowledged(worker);
  EXPECT_TRUE(all_acknowledged());
}

TEST_F(Resuming, TheDeathOfARootWithoutPublishersIsNotReported) {
  for (const Duration traffic : {0s, 2s}) {
    start(5);
    const NodeIndex root = add_root(PeerCluster::id_of("news"));
    cluster->run_for(5s);
    const VirtualSubscriber& member = join(2, "news");
    publish_for(traffic, 1, "news");
    cluster->run_for(1s);
    cluster->kill_and_reset(root);
    publish_for(traffic, 1, "news");
    cluster->run_for(60s);
    expect_only_delayed(member);
    TearDown();
  }
}

TEST_F(Resuming, NeitherIsTheReturnOfSuchARoot) {
  for (const bool is_refused : {false, true}) {
    for (const Duration absence : {1s, 7s, 15s}) {
      SCOPED_TRACE(testing::Message() << is_refused << ", " << absence / 1s << " s");
      config.refusals = is_refused;
      start(2);
      const NodeIndex root = add_root(PeerCluster::id_of("news"));
      const VirtualSubscriber& member = join(1, "news");
      const auto publish_at_both = [this](Duration span) {
        for (const MonoTime end = cluster->now() + span; cluster->now() < end;)
          for (const NodeIndex node : {0U, 1U}) publish_for(100ms, node, "news");
      };
      publish_at_both(3s);
      cluster->kill_and_reset(root);
      publish_at_both(absence);
      cluster->restart(root);
      publish_at_both(45s);
      expect_all_acknowledged(member);
      TearDown();
    }
  }
}

TEST_F(Resuming, ANewPublisherDoesNotHoldUpAChangeOfTheGroup) {
  config.disks = true;
  start(5);
  join(2, "news");
  for (NodeIndex node = 0; node < 5; ++node)
    cluster->after(node * 300us, [this, node] { cluster->send(node, {"news"}); });
  EXPECT_FALSE(cluster->create(1, "news", {}));
}

TEST_F(Resuming, TheLastMessageIsNotOutdatedAfterTheCrashOfARoutesPeer) {
  for (const Duration pause : {1s, 120s}) {
    start(5);
    add_root(PeerCluster::id_of("v"));
    for (const NodeIndex node : {2U, 3U}) {
      VirtualSubscriber& route = join(node, "v", {.native = false});
      cluster->run_for(20s);
      publish_for(100ms, 1, "v");
      node == 2 ? route.leave() : cluster->kill_and_reset(node);
    }
    cluster->run_for(pause);
    const VirtualSubscriber& late = join(4, "v", {.last = true});
    cluster->run_for(5s);
    EXPECT_NE(numbers(late), std::vector<std::size_t>{0});
    TearDown();
  }
}

TEST_F(Resuming, RollingRestartsLoseNothing) {
  const NodeIndex rounds = is_full_run() ? 10 : 2;
  for (const NodeIndex peers : {3U, 9U}) restart_in_turn(peers, rounds, GroupMode{});
  for (const GroupMode mode : {GroupMode::best_effort, GroupMode::ordered, GroupMode::durable})
    restart_in_turn(4, rounds, mode);
  if (is_full_run()) restart_in_turn(30, rounds, GroupMode{});
}

// The subscribers move among the three peers that restart. The other two publish.
TEST_F(Resuming, RestartsOfPeersWithoutPublishersAreNotReported) {
  for (config.seed = 1; config.seed <= (is_full_run() ? 40U : 4U); ++config.seed) {
    SCOPED_TRACE(testing::Message() << "seed " << config.seed);
    random = Random(config.seed);
    const bool kills = config.seed % 2 == 0;
    config.refusals = true;
    start(5);
    const std::vector<std::string> names{"news.a", "news.b", "news.c", "news.d"};
    ASSERT_FALSE(cluster->create(1, "news.c", {GroupMode::best_effort}));
    ASSERT_FALSE(cluster->create(1, "news.d", {GroupMode::durable}));
    std::vector<VirtualSubscriber*> all{&join(2, "news.*", {.resumes = true})};
    for (const std::string& name : names) all.push_back(&join(2, name, {.resumes = true}));
    const auto publish_until = [&](const std::function<bool()>& holds) {
      for (; !holds(); cluster->run_for(100ms)) {
        for (const NodeIndex node : {0U, 1U}) cluster->send(node, names);
        const auto node = static_cast<NodeIndex>(2 + random.below(3));
        for (VirtualSubscriber* one : all)
          if (one->can_resume() && cluster->serves(node) && random.chance(0.2)) one->resume(node);
      }
    };
    const auto work_for = [&](Duration span) {
      publish_until([this, end = cluster->now() + span] { return cluster->now() >= end; });
    };
    work_for(3s);
    for (const NodeIndex node : {2U, 3U, 4U}) {
      kills ? cluster->kill_and_reset(node) : cluster->stop(node);
      publish_until([&] { return cluster->simulation().stopped(node); });
      work_for(random.jittered(5s, 0.9));
      cluster->restart(node);
      work_for(6s);
    }
    work_for(40s);
    cluster->run_for(1s);
    for (const VirtualSubscriber* one : all) expect_all_acknowledged(*one);
    TearDown();
  }
}

TEST_F(Resuming, RollingRestartsLoseNothingOnBusyHosts) {
  stall_max = 500ms;
  // If stalls delay a worker's join, publishers cannot tell whether they have passed it over.
  allows_warned_workers = true;
  for (config.seed = 1; config.seed <= (is_full_run() ? 100U : 3U); ++config.seed)
    restart_in_turn(6, 2, GroupMode{});
  allows_warned_workers = false;
  for (const std::uint64_t seed : {16U, 25U, 31U}) {  // a stall once caused a warning
    config.seed = seed;
    restart_in_turn(6, 2, GroupMode{});
  }
}

}  // namespace
}  // namespace canopy::sim
