// The interest table in a ring that is larger than the leaf set, where changes share rounds.
#include "overlay/interest/host.hpp"
#include "sim/cluster/cluster_fixture.hpp"

namespace canopy::sim {
namespace {

class LargeRing : public ClusterFixture {
 protected:
  static constexpr NodeIndex peers = 30;

  LargeRing() {
    config.overlay.pastry.b = 1;  // deep trees
    config.overlay.pastry.leaf_set_size = 8;
    start(peers);
  }

  std::vector<NodeIndex> ancestors(NodeIndex node) {
    Simulation& simulation = cluster->simulation();
    std::vector<NodeIndex> path;
    for (const PeerRef peer : simulation.peer(node).scribe().root_path(interest::table_group_id()))
      path.push_back(simulation.node_of(peer));
    return path;
  }

  NodeIndex deepest() {
    NodeIndex best = 0;
    for (NodeIndex node = 1; node < peers; ++node)
      if (ancestors(node).size() > ancestors(best).size()) best = node;
    EXPECT_GE(ancestors(best).size(), 3U);
    return best;
  }

  // A leaf of the table's tree other than this one.
  NodeIndex other_leaf(NodeIndex taken) {
    for (NodeIndex node = 0;; ++node) {
      const auto tree = cluster->simulation().peer(node).scribe().view(interest::table_group_id());
      if (node != taken && tree && tree->children.empty()) return node;
    }
  }

  static std::string host(NodeIndex node, const std::string& last) {
    return "host." + std::to_string(node) + "." + last;
  }

  void subscribe_everywhere() {
    for (NodeIndex node = 0; node < peers; ++node)
      hosts.push_back(&cluster->subscribe(node, host(node, ">")));
    run_until([&] { return std::ranges::all_of(hosts, &VirtualSubscriber::is_reading); });
  }

  bool all_have(std::uint64_t filters) {
    for (NodeIndex node = 0; node < peers; ++node)
      if (cluster->serves(node) &&
          cluster->interest_counter(node, "pattern.table_filters") != filters)
        return false;
    return true;
  }

  void expect_all_to_keep(std::uint64_t filters, Duration span) {
    for (const MonoTime end = cluster->now() + span; cluster->now() < end; cluster->run_for(250ms))
      ASSERT_TRUE(all_have(filters));
  }

  Duration time_to_join(NodeIndex node, const std::string& name,
                        const SubscriberSetup& setup = {}) {
    const SubscriberRecord& record = join(node, name, setup).record();
    return record.joined_at - record.asked_at;
  }

  std::vector<const VirtualSubscriber*> hosts;
};

TEST_F(LargeRing, OwnersShareRoundsThatOnlyTheRootStarts) {
  const NodeIndex root = ancestors(deepest()).front();
  std::vector<std::uint64_t> before;
  before.reserve(peers);
  for (NodeIndex node = 0; node < peers; ++node)
    before.push_back(cluster->interest_counter(node, "pattern.rounds"));
  subscribe_everywhere();
  EXPECT_TRUE(all_have(peers));
  for (NodeIndex node = 0; node < peers; ++node)
    EXPECT_LE(cluster->interest_counter(node, "pattern.rounds") - before[node],
              node == root ? peers / 2 : 0);
}

TEST_F(LargeRing, APatternWaitsForTheGroupsThatItMatches) {
  const NodeIndex member = deepest();
  const auto& plain = join(member, "a.x");
  const auto& pattern = join(other_leaf(member), "a.*");
  for (NodeIndex node = 0; node < peers; ++node) cluster->send(node, {"a.x"});
  cluster->run_for(1s);
  EXPECT_EQ(plain.record().received.size(), peers);
  EXPECT_EQ(pattern.record().received.size(), peers);
}

TEST_F(LargeRing, OnlyTheEntriesOfACrashedOwnerExpire) {
  subscribe_everywhere();
  expect_all_to_keep(peers, 70s);
  cluster->kill(ancestors(deepest()).back());
  expect_all_to_keep(peers, config.overlay.scribe.retention);
  cluster->run_for(21s);
  expect_all_to_keep(peers - 1, 70s);
}

TEST_F(LargeRing, EntriesOutlastRootsThatKeepChanging) {
  subscribe_everywhere();
  for (int change = 0; change < 8; ++change) {
    const NodeIndex root = add_root(interest::table_group_id());
    expect_all_to_keep(peers, 4s);
    change % 2 == 0 ? cluster->stop(root) : cluster->kill(root);
    expect_all_to_keep(peers, 5s);
  }
}

TEST_F(LargeRing, AChangeBypassesAnAncestorThatHangs) {
  const NodeIndex owner = deepest();
  cluster->pause(ancestors(owner).back(), 10s);
  EXPECT_LT(time_to_join(owner, "_INBOX.a", {.direct = true}), 1400ms);
  cluster->run_for(20s);
  EXPECT_TRUE(all_have(1));
}

TEST_F(LargeRing, AChangeOutlastsARootThatHangs) {
  const NodeIndex owner = deepest();
  cluster->pause(ancestors(owner).front(), 20s);
  EXPECT_LT(time_to_join(owner, "_INBOX.a", {.direct = true}), 7s);
  cluster->run_for(40s);
  EXPECT_TRUE(all_have(1));
}

TEST_F(LargeRing, AHungPeerDelaysLaterChangesOnlyOnce) {
  const NodeIndex owner = deepest();
  cluster->pause(other_leaf(owner), 10s);
  cluster->subscribe(owner, "_INBOX.first", {.direct = true});
  cluster->run_for(100ms);
  EXPECT_LT(time_to_join(owner, "jobs", {.queue_group = "w"}), 3100ms);
}

TEST_F(LargeRing, ChangesSurviveAnAncestorThatEndsWhileItHoldsThem) {
  for (const bool crashes : {true, false}) {
    const NodeIndex owner = deepest();
    const NodeIndex ancestor = ancestors(owner).back();
    const std::string name = crashes ? "a.>" : "b.>";
    const auto& subscriber = cluster->subscribe(owner, name, {.direct = true});
    cluster->run_for(3ms);
    crashes ? cluster->kill(ancestor) : cluster->stop(ancestor);
    run_until([&] { return subscriber.is_reading(); }, 4s);
    cluster->run_for(10s);
    cluster->restart(ancestor);
    cluster->run_for(10s);
  }
  EXPECT_TRUE(all_have(2));
}

TEST_F(LargeRing, TheSidesOfAPartitionGetEachOthersEntriesBack) {
  subscribe_everywhere();
  std::vector<NodeIndex> side;
  for (NodeIndex node = 0; node < peers; node += 2) side.push_back(node);
  cluster->cut(side, 75s);
  cluster->run_for(74s);
  EXPECT_TRUE(all_have(peers / 2));
  run_until([&] { return all_have(peers); });
  expect_all_to_keep(peers, 60s);
}

TEST_F(LargeRing, APublisherThatGetsEverythingLateReportsWhatItHasSkipped) {
  const NodeIndex owner = deepest();
  const NodeIndex publisher = other_leaf(owner);
  join(publisher, "_INBOX.>", {.direct = true});
  const auto& subscriber = cluster->subscribe(owner, "_INBOX.a", {.direct = true});
  cluster->stall_links_to(publisher, 1400ms);
  publish_for(2s, publisher, "_INBOX.a");
  cluster->run_for(10s);
  EXPECT_FALSE(subscriber.record().losses.empty());
}

class FramesTo final : public Observer {
 public:
  explicit FramesTo(NodeIndex node) : node_(node) {}
  void sent(NodeIndex from, NodeIndex to, const wire::Message& message) override {
    if (to == node_ && holds_alternative<wire::InterestData>(message)) senders.insert(from);
  }
  std::set<NodeIndex> senders;

 private:
  NodeIndex node_;
};

TEST_F(LargeRing, PublishersThatHadAnUnconfirmedChangeInTimeDoNotCallItsOwner) {
  const NodeIndex owner = deepest();
  join(ancestors(owner).front(), "a.other");
  cluster->kill(other_leaf(owner));
  cluster->run_for(10s);
  for (NodeIndex node = 0; node < peers; ++node)
    if (cluster->serves(node)) cluster->send(node, {"a.other"});
  FramesTo frames(owner);
  cluster->simulation().observe(frames);
  const auto& subscriber = join(owner, "a.x.>");
  cluster->run_for(10s);
  cluster->simulation().stop_observing(frames);
  EXPECT_GT(cluster->interest_counter(ancestors(owner).front(), "pattern.rounds_incomplete"), 0U);
  EXPECT_EQ(frames.senders, std::set{ancestors(owner).back()});
  EXPECT_TRUE(subscriber.record().losses.empty());
}

TEST_F(LargeRing, APublisherThatGetsEverythingLateReportsNothingForOtherNames) {
  const NodeIndex owner = deepest();
  const NodeIndex publisher = other_leaf(owner);
  join(publisher, "svc.>", {.direct = true});
  join(publisher, "_INBOX.>", {.direct = true});
  const auto& routed = cluster->subscribe(owner, "svc.a", {.native = false});
  const auto& counted = cluster->subscribe(owner, "svc.b");
  cluster->stall_links_to(publisher, 2400ms);
  for (int step = 0; step < 30; ++step) {
    cluster->send(publisher, {"svc.other"});
    cluster->send(publisher, {"_INBOX.x." + std::to_string(step)});
    cluster->run_for(100ms);
  }
  cluster->run_for(10s);
  EXPECT_TRUE(routed.record().losses.empty());
  EXPECT_TRUE(counted.record().losses.empty());
}

class TableBytes final : public Observer {
 public:
  void sent(NodeIndex, NodeIndex, const wire::Message& message) override {
    if (holds_alternative<wire::InterestData>(message) ||
        holds_alternative<wire::Multicast>(message))
      bytes += wire::size_estimate(message);
  }
  std::size_t bytes = 0;
};

TEST_F(LargeRing, SlowPeersDoNotMultiplyTheTrafficOfABurst) {
  const auto burst = [&](const std::string& name, Duration pause) {
    TableBytes meter;
    cluster->simulation().observe(meter);
    hosts.clear();
    for (NodeIndex node = 0; node < peers; ++node)
      for (int count = 0; count < 10; ++count)
        hosts.push_back(&cluster->subscribe(node, host(node, name + std::to_string(count) + ".>")));
    for (int turn = 0; !std::ranges::all_of(hosts, &VirtualSubscriber::is_reading); ++turn) {
      if (turn == 6000) break;
      if (pause != 0ms) cluster->pause(static_cast<NodeIndex>(turn * 7) % peers, pause);
      cluster->run_for(10ms);
    }
    EXPECT_TRUE(std::ranges::all_of(hosts, &VirtualSubscriber::is_reading));
    cluster->run_for(10s);
    cluster->simulation().stop_observing(meter);
    return meter.bytes;
  };
  const std::size_t usual = burst("a", 0ms);
  EXPECT_LT(burst("b", 290ms), 5 * usual / 4);
  EXPECT_TRUE(all_have(std::uint64_t{20} * peers));
}

TEST_F(LargeRing, FurtherRoutesJoinTheirTreesOnlyIfManyPeersHaveThem) {
  const auto in_tree = [&](NodeIndex node, const std::string& pattern) {
    const Id id = scribe::group_id(scribe::filter_group(PeerCluster::full_name(pattern)), Id::bits);
    const auto tree = cluster->simulation().peer(node).scribe().view(id);
    return tree && tree->member;
  };
  for (NodeIndex node = 0; node < peers; ++node) {
    for (int count = 0; count < 20; ++count)
      cluster->subscribe(node, host(node, std::to_string(count) + ".>"), {.native = false});
    hosts.push_back(&cluster->subscribe(node, "all.>", {.native = false}));
  }
  run_until([&] { return std::ranges::all_of(hosts, &VirtualSubscriber::is_reading); });
  EXPECT_FALSE(in_tree(1, "all.>"));
  publish_for(12s, 2, "all.x");
  EXPECT_TRUE(in_tree(1, "all.>"));
  EXPECT_FALSE(in_tree(1, host(1, "19.>")));
  for (const VirtualSubscriber* subscriber : hosts) expect_all_in_order(*subscriber);
}

TEST_F(ClusterFixture, APeerWithVeryManyRoutesJoinsNoMoreTrees) {
  start(3);
  for (int count = 0; count < 1024; ++count)
    cluster->subscribe(1, "w." + std::to_string(count) + ".>", {.native = false});
  const auto& treeless = join(1, "w.last.>", {.native = false});
  const Id tree =
      scribe::group_id(scribe::filter_group(PeerCluster::full_name("w.last.>")), Id::bits);
  EXPECT_FALSE(cluster->simulation().peer(1).scribe().view(tree));
  publish_for(300ms, 2, "w.last.x", 1, {.ack = Ack::members});
  const auto& counted = join(0, "w.last.>");
  publish_for(300ms, 2, "w.last.x");
  publish_for(300ms, 2, "w.last.x", 1, {.ack = Ack::members});
  expect_all_in_order(treeless);
  EXPECT_EQ(counted.record().received.size(), 6U);
  EXPECT_TRUE(all_acknowledged());
}

}  // namespace
}  // namespace canopy::sim
