// Ordered groups while one peer is killed, paused or cut off.
#include <cstdlib>

#include "overlay/peer/peer.hpp"
#include "sim/cluster/cluster_fixture.hpp"

namespace canopy::sim {
namespace {

class OrderedOutage : public ClusterFixture {
 protected:
  static constexpr const char* name = "prices";
  // Peers 1 to 5 are the closest to the group, in this order, and hold its state.
  static constexpr NodeIndex root = 1;
  static constexpr NodeIndex successor = 2;

  void start_ring(NodeIndex peers = 8) {
    readers.clear();
    streams_end_at = never;
    config.encode = true;
    start(1);
    const Id group = PeerCluster::id_of(name);
    for (NodeIndex node = 1; node < peers; ++node) {
      if (node > 5) {
        add({});
      } else {
        add_root(group.with_digit(7 - node, 8, group.digit(7 - node, 8) ^ 1));
      }
    }
    ASSERT_FALSE(cluster->create(0, name, {GroupMode::ordered}));
  }

  void stream_from(NodeIndex node) {
    if (cluster->now() >= streams_end_at) return;
    if (cluster->serves(node)) cluster->send(node, std::vector<std::string>(1 + node % 2, name));
    cluster->after(90ms + node * 1ms, [this, node] { stream_from(node); });
  }

  void start_clients(const std::vector<NodeIndex>& publishers,
                     const std::vector<NodeIndex>& subscribers) {
    for (const NodeIndex node : subscribers) readers.push_back(&join(node, name));
    for (const NodeIndex node : publishers) stream_from(node);
    cluster->run_for(2s + config.seed % 10 * 107ms);
  }

  // Ends five seconds after an outage of this length.
  void outlast(Duration outage) {
    streams_end_at = std::min(streams_end_at, cluster->now() + outage + 4500ms);
    cluster->run_for(outage + 5s);
  }

  std::size_t missing(const VirtualSubscriber& reader) const {
    return static_cast<std::size_t>(
        std::ranges::count_if(sent(), &SentRecord::acknowledged) -
        std::ranges::count_if(
            numbers(reader), [this](std::size_t number) { return sent()[number].acknowledged(); }));
  }

  // The messages of `reader` that `other` has too.
  static std::vector<std::size_t> shared(const VirtualSubscriber& reader,
                                         const VirtualSubscriber& other) {
    std::vector<std::size_t> all = numbers(reader);
    std::vector<std::size_t> theirs = numbers(other);
    std::ranges::sort(theirs);
    std::erase_if(all,
                  [&](std::size_t number) { return !std::ranges::binary_search(theirs, number); });
    return all;
  }

  void expect_one_order() const {
    for (const VirtualSubscriber* reader : readers) {
      std::map<NodeIndex, std::size_t> next;
      for (const std::size_t number : numbers(*reader))
        ASSERT_GE(number, std::exchange(next[sent()[number].node], number + 1));
      EXPECT_TRUE(shared(*reader, *readers[0]) == shared(*readers[0], *reader));
    }
  }

  void expect_no_loss() const {
    expect_one_order();
    EXPECT_TRUE(sent().back().acknowledged());
    for (const VirtualSubscriber* reader : readers) EXPECT_EQ(missing(*reader), 0U);
  }

  void expect_no_report() const {
    for (const VirtualSubscriber* reader : readers) EXPECT_EQ(reader->record().losses.size(), 0U);
  }

  // Runs cuts that drop frames, and cuts that delay them, each in a new ring.
  void for_each_cut(const std::vector<NodeIndex>& side, const std::vector<NodeIndex>& publishers,
                    const std::vector<NodeIndex>& subscribers, const std::function<void()>& check,
                    NodeIndex peers = 8) {
    const int rounds = std::getenv("CANOPY_TEST_FULL") != nullptr ? 10 : 1;
    for (int round = 0; round < rounds; ++round) {
      for (const Duration length : {2s, 3s, 5s, 8s, 20s}) {
        for (const bool delays : {false, true}) {
          SCOPED_TRACE(testing::Message() << "seed " << ++config.seed << ", " << length / 1s
                                          << " s, delays " << delays);
          start_ring(peers);
          start_clients(publishers, subscribers);
          delays ? cluster->stall(side, length) : cluster->cut(side, length);
          outlast(length);
          check();
          TearDown();
        }
      }
    }
  }

  // The root acknowledges messages that never reach these peers. Then its process ends or hangs.
  void kill_root_ahead_of(const std::vector<NodeIndex>& laggards) {
    for (const NodeIndex node : laggards)
      cluster->simulation().network().clog(root, node, cluster->now() + 1h);
    cluster->run_for(400ms);
    config.seed % 4 < 2 ? cluster->kill_and_reset(root) : cluster->pause(root, 1h);
    ASSERT_GT(missing(*readers[0]), 0U);
  }

  const std::function<void()> only_delays = [this] {
    expect_no_loss();
    expect_no_report();
  };
  const std::function<void()> loses_nothing = [this] { expect_no_loss(); };
  const std::function<void()> keeps_order = [this] { expect_one_order(); };
  std::vector<VirtualSubscriber*> readers;
  MonoTime streams_end_at = never;
};

TEST_F(OrderedOutage, SubscriberIsCutOff) { for_each_cut({7}, {3, 6}, {4, 7}, only_delays); }

TEST_F(OrderedOutage, SubscriberNextToTheRootIsCutOff) {
  for_each_cut({successor}, {3, 6}, {successor, 7}, only_delays);
}

TEST_F(OrderedOutage, SubscriberIsCutOffFromThirtyPeers) {
  for_each_cut({7}, {3, 6}, {4, 7}, only_delays, 30);
}

TEST_F(OrderedOutage, PublisherIsCutOff) { for_each_cut({3}, {3, 6}, {4, 7}, only_delays); }

TEST_F(OrderedOutage, PublisherNextToTheRootIsCutOff) {
  for_each_cut({successor}, {successor, 6}, {4, 7}, only_delays);
}

TEST_F(OrderedOutage, PublisherIsCutOffFromThirtyPeers) {
  for_each_cut({3}, {3, 6}, {4, 7}, only_delays, 30);
}

TEST_F(OrderedOutage, RootIsCutOff) { for_each_cut({root}, {3, 6}, {4, 7}, loses_nothing); }

TEST_F(OrderedOutage, SubscribingRootIsCutOff) {
  for_each_cut({root}, {3, 6}, {root, 7}, loses_nothing);
}

TEST_F(OrderedOutage, PublishingRootIsCutOff) {
  for_each_cut({root}, {root, 6}, {4, 7}, loses_nothing);
}

TEST_F(OrderedOutage, PublishingRootIsCutOffFromThirtyPeers) {
  for_each_cut({root}, {root, 6}, {4, 7}, loses_nothing, 30);
}

TEST_F(OrderedOutage, TwoPeersAreSeparated) {
  for_each_cut({0}, {root}, {0}, only_delays, 2);
  for_each_cut({0}, {0}, {root}, only_delays, 2);
}

TEST_F(OrderedOutage, PeerThatPublishesAndSubscribesIsCutOff) {
  for_each_cut({3}, {3, 6}, {3, 7}, only_delays);
}

TEST_F(OrderedOutage, RackIsCutOffFromThirtyPeers) {
  for_each_cut({successor, 3, 7, 12, 20, 29}, {3, 6}, {4, 7, 20}, loses_nothing, 30);
}

TEST_F(OrderedOutage, RootThatIsCutOffLosesOnlyTheSecondsUntilItNotices) {
  for (const std::vector<NodeIndex>& side : {std::vector{root}, {root, 3, 7}}) {
    start_ring();
    start_clients({root, 6}, {root, 4});
    const MonoTime cut_at = cluster->now();
    cluster->cut(side, 20s);
    outlast(25s);
    expect_one_order();
    for (const VirtualSubscriber* reader : readers) {
      const std::vector<std::size_t> received = numbers(*reader);
      for (std::size_t number = 0; number < sent().size(); ++number) {
        if (sent()[number].sent_at < cut_at + (side.size() == 1 ? 2s : 6s)) continue;
        ASSERT_EQ(std::ranges::count(received, number), 1)
            << (sent()[number].sent_at - cut_at) / 1ms << " ms after a cut of " << side.size();
      }
    }
    TearDown();
  }
}

TEST_F(OrderedOutage, RootThatWasCutOffSaysHowManyOfItsMessagesAreLost) {
  const auto counted = [](const VirtualSubscriber& reader) {
    std::uint64_t sum = 0;
    for (const LossRecord& loss : reader.record().losses) sum += loss.count;
    return sum;
  };
  for_each_cut({root}, {root, 6}, {root, successor, 4}, [&] {
    for (const VirtualSubscriber* reader : readers) EXPECT_EQ(counted(*reader), missing(*reader));
  });
  EXPECT_GT(missing(*readers.back()), 0U);
  // A root that has company may not notice a short cut at all, and then knows no count.
  for_each_cut({root, 3, 7}, {root, 6}, {root, 3, 4}, [&] {
    for (const VirtualSubscriber* reader : readers) EXPECT_LE(counted(*reader), missing(*reader));
  });
  EXPECT_GT(counted(*readers.back()), 0U);
}

TEST_F(OrderedOutage, LookingAtAGroupInAMinorityChangesNothing) {
  start_ring();
  start_clients({6}, {4, 7});
  cluster->cut({7}, 9s);
  cluster->after(6s, [this] {
    scribe::Scribe& scribe = cluster->peer(7).scribe();
    scribe.members(PeerCluster::full_name(name), [](auto&&...) {});
    scribe.look(PeerCluster::full_name(name), [](auto&&...) {});
  });
  outlast(9s);
  only_delays();
}

TEST_F(OrderedOutage, AJoinOutlastsTheWaitForAMajorityThatHasDied) {
  start_ring(3);
  cluster->kill(root);
  cluster->kill(successor);
  const VirtualSubscriber& reader = cluster->subscribe(0, name);
  cluster->run_for(40s);
  stream_from(0);
  outlast(0s);
  expect_all_in_order(reader);
}

TEST_F(OrderedOutage, LoneSurvivorGoesOnAtOnceIfTheOthersRefuseConnections) {
  start_ring(3);
  start_clients({}, {0});
  cluster->kill_and_reset(root);
  cluster->kill_and_reset(successor);
  cluster->run_for(5s);
  stream_from(0);
  outlast(0s);
  expect_all_in_order(*readers[0]);
  EXPECT_LT(longest_delay(*readers[0]), 100ms);
}

TEST_F(OrderedOutage, TwoSidesKeepTheOrder) {
  for_each_cut({root, 3, 4}, {3, 6}, {4, 7}, keeps_order);
}

// The root meets two other orders, and must not refuse the positions that it hands out itself.
TEST_F(OrderedOutage, ResendingEndsWhenTheRootAndAPublisherWereCutOffSeparately) {
  for (int round = 0; round < 12; ++round) {
    SCOPED_TRACE(++config.seed);
    start_ring();
    start_clients({root, 6}, {4, 7});
    cluster->stall({root}, 7s);
    cluster->stall({6}, 6500ms + round * 100ms);
    outlast(8s);
    expect_one_order();
    EXPECT_TRUE(sent().back().acknowledged());
    TearDown();
  }
}

TEST_F(OrderedOutage, RestartOfTheSwitchKeepsTheOrder) {
  for (const Duration length : {2s, 3s, 5s, 8s, 20s}) {
    ++config.seed;
    start_ring();
    start_clients({successor, 3}, {4, 7});
    cluster->cut_all(length);
    outlast(length);
    expect_one_order();
    TearDown();
  }
}

TEST_F(OrderedOutage, StreamEndsWhileItsPublisherIsCutOff) {
  for (const NodeIndex publisher : {root, successor}) {
    start_ring();
    start_clients({publisher}, {4, 7});
    streams_end_at = cluster->now() + 10s;
    cluster->cut({publisher}, 20s);
    outlast(20s);
    expect_no_loss();
  }
}

TEST_F(OrderedOutage, PublishersResendWhatADeadRootHasNotPassedOn) {
  for (config.seed = 1; config.seed <= 8; ++config.seed) {
    SCOPED_TRACE(config.seed);
    const bool goes_on = config.seed % 2 == 0;
    start_ring();
    start_clients({3, 6}, {4, 7});
    if (!goes_on) streams_end_at = cluster->now() + 300ms;
    kill_root_ahead_of({4, 7});
    outlast(1s);
    expect_no_loss();
  }
}

TEST_F(OrderedOutage, NewRootKeepsThePositionsThatOneMemberHas) {
  for (config.seed = 1; config.seed <= 8; ++config.seed) {
    SCOPED_TRACE(config.seed);
    const NodeIndex laggard = config.seed % 2 == 0 ? successor : 4;
    start_ring();
    start_clients({3, 6}, {laggard, 7});
    kill_root_ahead_of({laggard});
    outlast(1s);
    expect_no_loss();
  }
}

TEST_F(OrderedOutage, APublisherThatIsCutOffNeedsNoBudget) {
  config.overlay.scribe.retention_bytes_max = 2048;
  for (const NodeIndex publisher : {root, successor}) {
    start_ring();
    start_clients({publisher}, {4, 7});
    // It waits for the majority, and so acknowledges nothing that it would have to resend.
    cluster->cut({publisher}, 40s);
    outlast(40s);
    expect_one_order();
    EXPECT_EQ(missing(*readers[0]), 0U);
    TearDown();
  }
}

TEST_F(OrderedOutage, OnlyOneOfTwoEqualSidesGoesOn) {
  for (const NodeIndex peers : {2, 4}) {
    for (const Duration length : {8s, 40s}) {
      SCOPED_TRACE(testing::Message() << peers << " peers, " << length / 1s << " s");
      start_ring(peers);
      start_clients({}, {0, root});
      cluster->cut(peers == 2 ? std::vector<NodeIndex>{0} : std::vector<NodeIndex>{0, 3}, length);
      cluster->run_for(6s);  // until both sides have noticed
      for (const NodeIndex node : {NodeIndex{0}, root}) stream_from(node);
      outlast(length);
      expect_no_loss();
      TearDown();
    }
  }
}

TEST_F(OrderedOutage, SurvivorOfTwoPeersGoesOn) {
  start_ring(2);
  start_clients({}, {0});
  cluster->kill(root);
  cluster->run_for(10s);
  stream_from(0);
  outlast(0s);
  expect_all_in_order(*readers[0]);
  EXPECT_LT(longest_delay(*readers[0]), 100ms);
}

TEST_F(OrderedOutage, LossesBeyondTheRetentionTimeAreReported) {
  for (const NodeIndex node : {root, NodeIndex{3}, NodeIndex{4}}) {
    start_ring();
    start_clients({root, 3}, {4, 7});
    cluster->cut({node}, 70s);
    outlast(70s);
    expect_one_order();
    // A publisher that is cut off acknowledges nothing.
    EXPECT_TRUE(node == root || (missing(*readers[0]) > 0U) == (node == 4)) << node;
    TearDown();
  }
}

}  // namespace
}  // namespace canopy::sim
