// A publisher misses a subscription, and the subscriber resumes at another peer before a report can
// reach it. The fixture's checker demands that it is told nevertheless.
#include "sim/cluster/cluster_fixture.hpp"

namespace canopy::sim {
namespace {

class MovedSubscribers : public ClusterFixture {
 protected:
  void move(VirtualSubscriber& subscriber, NodeIndex node) {
    if (subscriber.is_reading()) subscriber.leave();
    subscriber.resume(node);
    run_until([&] { return subscriber.is_reading(); });
  }

  void expect_told(const VirtualSubscriber& subscriber) {
    cluster->run_for(30s);
    EXPECT_FALSE(subscriber.record().losses.empty());
  }
};

TEST_F(MovedSubscribers, AWorkerThatMovesJustBeforeAPartitionHealsIsTold) {
  start(6);
  add_root(PeerCluster::id_of("news.x"));
  ASSERT_FALSE(cluster->create(0, "news.x", {GroupMode::ordered}));
  cluster->send(5, {"news.x"});
  cluster->run_for(1s);
  cluster->cut({5}, 45s);
  cluster->run_for(8s);
  VirtualSubscriber& subscriber = join(1, "news.x", {.queue_group = "q", .resumes = true});
  cluster->run_for(32s);  // The join is now too long ago for its peer to doubt it.
  cluster->send(5, {"news.x"});
  cluster->run_for(3s);
  move(subscriber, 2);
  expect_told(subscriber);
}

TEST_F(MovedSubscribers, ALogsWorkerThatJoinsInAPartitionIsToldOfASubject) {
  start(6);
  ASSERT_FALSE(cluster->create(0, "log", {GroupMode::durable, {}, "subject.*"}));
  cluster->send(1, {"subject.x"});
  cluster->run_for(1s);
  cluster->cut({5}, 40s);
  cluster->run_for(8s);
  const VirtualSubscriber& worker = join(5, "log", {.queue_group = "q"});
  cluster->run_for(5s);
  cluster->send(1, {"subject.x"});
  cluster->run_for(30s);
  EXPECT_TRUE(all_acknowledged());
  expect_told(worker);
}

// The pattern makes publishers skip every group that the interest table does not list.
TEST_F(MovedSubscribers, AMemberMissesNothingIfItsGroupGetsANewRootWhileItIsAway) {
  start(5);
  join(3, "news.*");
  VirtualSubscriber& subscriber = join(1, "news.x", {.resumes = true});
  cluster->run_for(2s);
  subscriber.leave();
  cluster->run_for(100ms);
  cluster->add_peer({.place = {100, 0}, .id = PeerCluster::id_of("news.x")});
  for (int count = 0; count < 500; ++count, cluster->run_for(2ms)) cluster->send(0, {"news.x"});
  move(subscriber, 2);
  cluster->run_for(5s);
  expect_all_in_order(subscriber);
}

TEST_F(MovedSubscribers, AMemberThatHasJoinedAtAPeerWithoutAMajorityCanResume) {
  start(5);
  cluster->cut({3, 4}, 20s);
  cluster->run_for(12s);
  VirtualSubscriber& subscriber = join(3, "news.x", {.resumes = true});
  publish_for(2s, 4, "news.x");
  subscriber.leave();
  publish_for(1s, 4, "news.x");
  move(subscriber, 4);
  cluster->run_for(30s);
  expect_all_in_order(subscriber);
}

TEST_F(MovedSubscribers, APatternThatWasUnknownForAMomentIsTold) {
  start(4);
  join(3, "news.x");
  VirtualSubscriber& subscriber = join(1, "news.*", {.resumes = true});
  subscriber.leave_unannounced();
  cluster->run_for(100ms);
  publish_for(300ms, 0, "news.x");
  move(subscriber, 2);
  expect_told(subscriber);
}

TEST_F(MovedSubscribers, AMemberIsToldIfAPublisherHasKeptBypassingTheRoot) {
  start(6);
  add_root(PeerCluster::id_of("news.x"));
  join(5, "news.x", {.native = false});
  publish_for(8s, 5, "news.x");
  cluster->cut({5}, 3s);
  VirtualSubscriber& subscriber = join(1, "news.x", {.resumes = true});
  publish_for(300ms, 5, "news.x");
  subscriber.leave();
  cluster->run_for(16s);
  move(subscriber, 2);
  expect_told(subscriber);
}

TEST_F(MovedSubscribers, APatternIsNotToldOfMessagesThatItHasHadFromItsOwnTree) {
  start(4);
  join(3, "news.x", {.requests = 1});
  VirtualSubscriber& first = join(1, "news.*", {.resumes = true});
  VirtualSubscriber& second = join(1, "news.*", {.resumes = true});
  const SendSetup to_all{.kind = SendKind::request_to_all, .within = 1s};
  cluster->send(0, {"news.x"}, to_all);
  cluster->run_for(2s);
  move(first, 1);
  cluster->send(0, {"news.x"}, to_all);
  publish_for(1s, 0, "news.x");
  for (int count = 0; count < 25; ++count, cluster->run_for(2s))
    cluster->send(2, {"news.x"}, to_all);
  move(second, 1);
  cluster->run_for(5s);
  EXPECT_TRUE(first.record().losses.empty());
  EXPECT_TRUE(second.record().losses.empty());
}

}  // namespace
}  // namespace canopy::sim
