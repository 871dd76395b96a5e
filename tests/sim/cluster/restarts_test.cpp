// What subscribers get while daemons are restarted in quick succession.
#include "sim/cluster/cluster_fixture.hpp"

namespace canopy::sim {
namespace {

class Restarts : public ClusterFixture {
 protected:
  // Returns how long that took.
  Duration stop_and_wait(NodeIndex node) {
    const MonoTime began = cluster->now();
    cluster->stop(node);
    run_until([&] { return cluster->simulation().stopped(node); }, 60s);
    return cluster->now() - began;
  }

  void end(NodeIndex node, FaultKind how) {
    if (how == FaultKind::kill) return cluster->kill_and_reset(node);
    stop_and_wait(node);
  }

  void restart_and_wait(NodeIndex node) {
    cluster->restart(node);
    run_until([&] { return cluster->serves(node); });
  }

  // 1.5 MB a second, on links of 20 Mbit/s.
  void stream_for(Duration span, const std::string& name) {
    publish_for(span, 1, name, 1, {.bytes = 150'000});
  }
  void start_with_slow_links() {
    start(4);
    limit_links(2'500'000);
  }
};

TEST_F(Restarts, ARootThatCrashesRepeatedlyCausesNoWarning) {
  for (const NodeIndex peers : {1U, 2U, 39U}) {
    for (const char* name : {"news", "created"}) {
      SCOPED_TRACE(testing::Message() << name << " among " << peers + 1);
      start(peers);
      const NodeIndex root = add_root(PeerCluster::id_of(name));
      ASSERT_FALSE(cluster->create(0, "created", {}));
      const VirtualSubscriber& subscriber = join(peers - 1, name);
      for (int crash = 0; crash < 4; ++crash) {
        cluster->send(0, {name});
        cluster->run_for(1s);
        cluster->kill_and_reset(root);
        publish_for(1s, 0, name);
        cluster->run_for(2s);
        restart_and_wait(root);
      }
      cluster->run_for(60s);
      expect_all_in_order(subscriber);
      EXPECT_TRUE(subscriber.record().losses.empty());
      TearDown();
    }
  }
}

TEST_F(Restarts, AnOrderedGroupWarnsOfItsRootsFailureOnlyIfThatHasPublished) {
  for (const NodeIndex peers : {2U, 8U, 39U}) {
    for (const bool crashes : {false, true}) {
      for (const bool has_published : {false, true}) {
        SCOPED_TRACE(testing::Message() << peers + 1 << " peers, crashes " << crashes
                                        << ", has published " << has_published);
        start(peers);
        const NodeIndex root = add_root(PeerCluster::id_of("news"));
        ASSERT_FALSE(cluster->create(0, "news", {GroupMode::ordered}));
        const VirtualSubscriber& subscriber = join(peers - 1, "news");
        publish_for(1s, has_published ? root : 0, "news");
        if (crashes) {
          cluster->kill_and_reset(root);
        } else {
          cluster->pause(root, 8s);
        }
        publish_for(15s, 0, "news");
        cluster->run_for(60s);
        expect_all_in_order(subscriber);
        EXPECT_EQ(subscriber.record().losses.size(), has_published ? 1U : 0U);
        TearDown();
      }
    }
  }
}

TEST_F(Restarts, AnOrderedGroupKeepsItsBacklogWhenItsRootGoesAgain) {
  using Members = std::set<NodeIndex>;
  for (const auto& [how, admitted] : {std::pair(FaultKind::kill, Members{}),
                                      {FaultKind::kill, {0, 1, 2, 3}},
                                      {FaultKind::stop, {}},
                                      {FaultKind::stop, {0, 1, 2, 3}}}) {
    for (const Duration lifetime : {0ms, 500ms, 3000ms}) {
      SCOPED_TRACE(testing::Message() << static_cast<int>(how) << ", " << lifetime / 1ms << " ms, "
                                      << admitted.size() << " admitted");
      start(3);
      const NodeIndex root = add_root(PeerCluster::id_of("orders"));
      ASSERT_FALSE(cluster->create(1, "orders", {GroupMode::ordered, admitted}));
      VirtualSubscriber& subscriber = join(root, "orders", {.resumes = true});
      publish_for(500ms, 1, "orders");
      end(root, how);
      publish_for(4s, 1, "orders");
      // The second time, the root is back before another peer has taken over.
      for (const Duration absence : {5s, 1s}) {
        restart_and_wait(root);
        publish_for(lifetime, 1, "orders");
        end(root, how);
        publish_for(absence, 1, "orders");
      }
      restart_and_wait(root);
      subscriber.resume(root);
      publish_for(1s, 1, "orders");
      cluster->run_for(5s);
      expect_all_in_order(subscriber);
      TearDown();
    }
  }
}

TEST_F(Restarts, AFormerRootLeavesTheTreeWhenItsHistoryHasExpired) {
  start(3);
  ASSERT_FALSE(cluster->create(1, "orders", {GroupMode::ordered}));
  publish_for(1s, 1, "orders");
  const NodeIndex root = add_root(PeerCluster::id_of("orders"));
  cluster->run_for(30s);
  EXPECT_EQ(view(root, "orders").children.size(), 1U);
  cluster->run_for(20s);
  EXPECT_TRUE(view(root, "orders").children.empty());
}

TEST_F(Restarts, APublishersPeerStaysWhileASubscriberCatchesUp) {
  for (const char* name : {"feed.x", "feed.*"}) {
    SCOPED_TRACE(name);
    start_with_slow_links();
    VirtualSubscriber& subscriber = join(2, name, {.resumes = true});
    stream_for(2s, "feed.x");
    cluster->stop(2);
    stream_for(18s, "feed.x");
    restart_and_wait(2);
    subscriber.resume(2);
    EXPECT_LT(stop_and_wait(1), 30s);
    cluster->run_for(5s);
    expect_all_in_order(subscriber);
    TearDown();
  }
}

TEST_F(Restarts, APublishersPeerStaysWhileARouteCatchesUp) {
  start_with_slow_links();
  const VirtualSubscriber& subscriber = join(2, "feed", {.native = false});
  stream_for(2s, "feed");
  cluster->cut({2}, 18s);
  stream_for(21s, "feed");
  EXPECT_LT(stop_and_wait(1), 30s);
  cluster->run_for(5s);
  // The latest publishes were still waiting for the link, and have failed.
  const auto acknowledged = std::ranges::count_if(sent(), &SentRecord::acknowledged);
  EXPECT_GT(acknowledged, 150);
  EXPECT_GE(std::ssize(numbers(subscriber)), acknowledged);
  EXPECT_TRUE(std::ranges::is_sorted(numbers(subscriber)));
}

TEST_F(Restarts, ASubscriberThatCatchesUpSlowlyDoesNotKeepAPeerForEver) {
  start_with_slow_links();
  VirtualSubscriber& subscriber = join(2, "feed", {.resumes = true});
  stream_for(2s, "feed");
  cluster->stop(2);
  stream_for(15s, "feed");
  restart_and_wait(2);
  cluster->simulation().links().set_rates(2, {2'500'000, 200'000});
  subscriber.resume(2);
  cluster->run_for(1s);
  const Duration took = stop_and_wait(1);
  EXPECT_GT(took, 40s);
  EXPECT_LT(took, 55s);
  subscriber.leave();
}

TEST_F(Restarts, NoPeerWaitsForAPatternThatHasReturnedAndEnded) {
  for (const bool stops_own_peer : {true, false}) {
    start(3);
    const NodeIndex root = add_root(PeerCluster::id_of("news.x"));
    ASSERT_FALSE(cluster->create(1, "news.x", {}));
    VirtualSubscriber& subscriber = join(root, "news.*", {.resumes = true});
    publish_for(1s, 1, "news.x");
    stop_and_wait(root);
    restart_and_wait(root);
    subscriber.resume(root);
    publish_for(2s, 1, "news.x");
    publish_for(2s, root, "news.x");
    if (!stops_own_peer) subscriber.leave_unannounced();
    cluster->run_for(1s);
    EXPECT_LT(stop_and_wait(stops_own_peer ? root : 1), 3s) << stops_own_peer;
    TearDown();
  }
}

TEST_F(Restarts, AReceiptDoesNotDenyASubscriberThatGetsTheMessageLater) {
  for (const char* name : {"news.x", "news.*"}) {
    for (const NodeIndex peers : {3U, 24U}) {
      SCOPED_TRACE(testing::Message() << name << " among " << peers);
      start(peers);
      const VirtualSubscriber& subscriber = join(2, name);
      cluster->send(1, {"news.x"});
      cluster->run_for(5s);
      cluster->pause(2, 10s);
      cluster->run_for(8s);
      cluster->send(1, {"news.x"});
      cluster->run_for(15s);
      expect_all_in_order(subscriber);
      EXPECT_TRUE(std::ranges::none_of(sent(), &SentRecord::says_no_subscribers));
      TearDown();
    }
  }
}

TEST_F(Restarts, NorDoesItDenyAPatternWhosePeerRestarts) {
  start(3);
  VirtualSubscriber& subscriber = join(2, "news.*", {.resumes = true});
  stop_and_wait(2);
  publish_for(1s, 1, "news.x");
  restart_and_wait(2);
  subscriber.resume(2);
  cluster->run_for(5s);
  expect_all_in_order(subscriber);
  EXPECT_TRUE(std::ranges::none_of(sent(), &SentRecord::says_no_subscribers));
}

}  // namespace
}  // namespace canopy::sim
