// A sender and a subscriber that can reach each other lose nothing when a third peer fails or
// returns.
#include "sim/cluster/cluster_fixture.hpp"

namespace canopy::sim {
namespace {

enum class Outage { killed, paused, restarted };

class FailingForwarder : public ClusterFixture,
                         public testing::WithParamInterface<std::tuple<SendKind, Outage>> {
 protected:
  static constexpr NodeIndex sender = 0;
  static constexpr NodeIndex member = 1;
  static constexpr NodeIndex forwarder = 2;

  // Each new root takes the previous one as its child.
  void grow(unsigned forwarders) {
    config.overlay.scribe.path_collapse = false;
    start(2);
    const Id key = PeerCluster::id_of(name);
    for (unsigned digit = 10; digit <= 10 + forwarders; ++digit) {
      add_root(key.with_digit(digit, 8, key.digit(digit, 8) ^ 1));
      if (digit == 10) subscriber = &join(member, name, {.requests = is_request() ? 64U : 0U});
    }
    cluster->run_for(6s);
    ASSERT_EQ(view(member, name).parent, cluster->simulation().ref(forwarder));
  }

  bool is_request() const { return std::get<SendKind>(GetParam()) == SendKind::request; }

  void send_for(Duration span) {
    publish_for(span, sender, name, 1,
                {.kind = std::get<SendKind>(GetParam()), .waits = is_request()});
  }

  void expect_all_taken_during_outage() {
    const Outage outage = std::get<Outage>(GetParam());
    send_for(500ms);
    outage == Outage::paused ? cluster->pause(forwarder, 4s) : cluster->kill(forwarder);
    send_for(200ms);
    if (outage == Outage::restarted) cluster->restart(forwarder);
    send_for(6s);
    cluster->run_for(1s);
    EXPECT_TRUE(all_acknowledged());
    EXPECT_EQ(subscriber->record().received.size(), sent().size());
  }

  const std::string name = "service";
  VirtualSubscriber* subscriber = nullptr;
};
INSTANTIATE_TEST_SUITE_P(Outages, FailingForwarder,
                         testing::Combine(testing::Values(SendKind::request, SendKind::to_one),
                                          testing::Values(Outage::killed, Outage::paused,
                                                          Outage::restarted)));

TEST_P(FailingForwarder, BelowTheRoot) {
  grow(1);
  expect_all_taken_during_outage();
}

TEST_P(FailingForwarder, BelowAnotherForwarder) {
  grow(2);
  expect_all_taken_during_outage();
}

TEST_P(FailingForwarder, ThatIsTheRoot) {
  grow(0);
  expect_all_taken_during_outage();
}

TEST_P(FailingForwarder, BesideABranchThatTakesNothing) {
  grow(1);
  join(add({}), name, {.resumes = true});
  expect_all_taken_during_outage();
  subscriber->leave();
  cluster->run_for(3s);
  cluster->send(sender, {name}, {.kind = std::get<SendKind>(GetParam()), .waits = false});
  cluster->run_for(100ms);
  EXPECT_EQ(sent().back().error, errc::no_member);
}

// The parameters are the size of the ring and the seed.
class ReturningPeer : public ClusterFixture,
                      public testing::WithParamInterface<std::tuple<int, int>> {
 protected:
  static constexpr NodeIndex publisher = 0;
  static constexpr NodeIndex member = 1;
  static constexpr NodeIndex absent = 2;

  void SetUp() override {
    config.seed = static_cast<std::uint64_t>(std::get<1>(GetParam()));
    config.overlay.pastry.leaf_set_size = 8;
    start(static_cast<NodeIndex>(std::get<0>(GetParam())));
  }

  // Half of the groups also have a subscriber on `other`.
  void add_groups(NodeIndex other, boost::system::error_code ordered_result = {}) {
    for (int i = 0; i < 12; ++i) {
      std::string name = "g" + std::to_string(names.size());
      if (i % 3 == 2) {
        names.push_back(name + ".x");
        name += ".>";
      } else {
        names.push_back(name);
        const GroupMode mode = i % 3 == 0 ? GroupMode::ordered : GroupMode::best_effort;
        ASSERT_EQ(cluster->create(publisher, name, {mode}),
                  mode == GroupMode::ordered ? ordered_result : boost::system::error_code());
      }
      subscribers.push_back(&join(member, name).record());
      if (i % 2 == 0) join(other, name);
    }
  }

  void publish_to_all(NodeIndex node, Duration span) {
    for (const MonoTime end = cluster->now() + span; cluster->now() < end; cluster->run_for(50ms))
      for (const std::string& name : names) cluster->send(node, {name});
  }

  // As among daemons, the link to the publisher works before the others do.
  void cut_off(const std::vector<NodeIndex>& side, Duration lag = 400ms) {
    cluster->run_for(2s);
    returns_at = cluster->now() + 40s;
    cluster->cut(side, 40s);
    cluster->after(40s, [this, lag] {
      for (NodeIndex node = publisher + 1; node < cluster->size(); ++node) {
        cluster->simulation().network().clog(absent, node, cluster->now() + lag);
        cluster->simulation().network().clog(node, absent, cluster->now() + lag);
      }
      cluster->simulation().peer(absent).pastry().meet(cluster->simulation().ref(publisher));
    });
    cluster->run_for(15s);
  }

  // Starts `offset` after the return.
  void expect_complete_stream(Duration offset) {
    cluster->run_for(returns_at + offset - cluster->now());
    const std::size_t first = sent().size();
    publish_to_all(publisher, 4s);
    cluster->run_for(5s);
    for (const SubscriberRecord* subscriber : subscribers) {
      const auto is_of_stream = [&](const ReceivedRecord& got) { return got.number >= first; };
      EXPECT_EQ(std::ranges::count_if(subscriber->received, is_of_stream), 80) << subscriber->name;
    }
  }

  std::vector<std::string> names;
  std::vector<const SubscriberRecord*> subscribers;
  MonoTime returns_at;
};
INSTANTIATE_TEST_SUITE_P(Rings, ReturningPeer,
                         testing::Combine(testing::Values(4, 7, 20), testing::Values(1, 6)));

TEST_P(ReturningPeer, CausesNoLossAndNoReportInGroupsThatKeptTheirRoot) {
  add_groups(absent);
  publish_to_all(publisher, 100ms);
  cut_off({absent});
  expect_complete_stream(-1s);
  for (const SubscriberRecord* subscriber : subscribers) {
    if (subscriber->name.ends_with('>')) continue;  // the merge of its directory is reported
    if (cluster->root_of(PeerCluster::id_of(subscriber->name)) == absent) continue;
    EXPECT_TRUE(subscriber->losses.empty()) << subscriber->name;
  }
}

TEST_P(ReturningPeer, DoesNotSwallowTheMessagesOfANewPublisher) {
  add_groups(absent);
  cut_off({absent});
  add_groups(member, errc::unconfirmed);
  expect_complete_stream(50ms);
}

TEST_P(ReturningPeer, HasItsOwnMessagesReportedAsLost) {
  add_groups(absent);
  cut_off({absent});
  publish_to_all(absent, 100ms);
  expect_complete_stream(-1s);
  cluster->run_for(30s);
}

TEST_P(ReturningPeer, MayReachOnlyThePublisherForLong) {
  add_groups(absent);
  cut_off({absent}, 15s);
  publish_to_all(publisher, 100ms);
  for (const Duration offset : {-1s, 8s, 17s}) expect_complete_stream(offset);
}

TEST_P(ReturningPeer, MayBringAnotherPeer) {
  add_groups(absent);
  cut_off({absent, absent + 1});
  expect_complete_stream(-1s);
}

using LostSearch = ClusterFixture;

// The request would go on to NATS subscribers, for which it must have time left.
TEST_F(LostSearch, DoesNotUseUpARequestsTime) {
  config.refusals = false;
  start(4);
  const NodeIndex root = add_root(PeerCluster::id_of("a"));
  cluster->run_for(3s);
  cluster->kill(root);
  cluster->send(1, {"a"}, {.kind = SendKind::request, .within = 30s});
  cluster->run_for(10s);
  EXPECT_EQ(sent().back().error, errc::no_member);
}

}  // namespace
}  // namespace canopy::sim
