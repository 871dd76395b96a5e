// What subscribers get while the forwarders, the root or a leaf of their tree die or hang.
#include "sim/cluster/cluster_fixture.hpp"

namespace canopy::sim {
namespace {

class TreeFaults : public ClusterFixture {
 protected:
  static constexpr NodeIndex forwarders = 3;  // the first peers
  static constexpr NodeIndex hops = 10;       // share their first digit with the group
  static constexpr NodeIndex members = 8;     // the last peers
  static constexpr NodeIndex publisher = hops;

  TreeFaults() {
    config.overlay.pastry.b = 2;
    config.overlay.pastry.leaf_set_size = 4;
  }

  // Half of the hops lie on each side of the group, so that no member reaches it through its leaf
  // set. The farthest become the forwarders, and each member shares a zone with one of them.
  void grow(GroupMode mode, const SubscriberSetup& setup = {}) {
    const Id key = PeerCluster::id_of(name);
    std::vector<Id> near;
    std::vector<Id> far;
    for (int n = 0; near.size() < hops || far.size() < members; ++n) {
      const Id id = Id::hash_of(std::to_string(n));
      if (id.digit(0, 2) != key.digit(0, 2)) {
        far.push_back(id);
      } else if (near.size() < hops && (id < key) == (near.size() % 2 == 0)) {
        near.push_back(id);
      }
    }
    std::ranges::sort(near, [&](const Id& a, const Id& b) { return closer_to(key, b, a); });
    cluster.emplace(config);
    for (NodeIndex i = 0; i < hops; ++i)
      add({.id = near[i], .zone = std::to_string(std::min(i, forwarders))});
    for (NodeIndex i = 0; i < members; ++i)
      add({.id = far[i], .zone = std::to_string(i % forwarders), .seed = i % forwarders});
    ASSERT_FALSE(cluster->create(publisher, name, {mode}));
    for (NodeIndex i = 0; i < members; ++i) subscribers.push_back(&join(hops + i, name, setup));
  }

  NodeIndex root() const { return cluster->root_of(PeerCluster::id_of(name)); }

  void expect_forwarder(NodeIndex node) {
    EXPECT_NE(node, root());
    EXPECT_FALSE(view(node, name).children.empty()) << node;
  }

  void kill_forwarders_under_load(GroupMode mode) {
    config.overlay.scribe.path_collapse = false;
    grow(mode);
    for (NodeIndex node = 0; node < forwarders; ++node) {
      publish_for(1s, publisher, name, 20);
      expect_forwarder(node);
      cluster->kill(node);
      publish_for(1s, publisher, name, 20);
      cluster->restart(node);
    }
    cluster->run_for(10s);
    EXPECT_TRUE(all_acknowledged());
  }

  // A parent is given up after two heartbeats of a second each.
  void expect_repair_within_four_seconds(NodeIndex victim, bool hangs) {
    publish_for(500ms, publisher, name);
    hangs ? cluster->pause(victim, 1h) : cluster->kill(victim);
    publish_for(4s, publisher, name);
    const std::size_t first = sent().size();
    publish_for(3s, publisher, name);
    cluster->run_for(1s);
    for (const VirtualSubscriber* subscriber : subscribers) {
      const std::set<std::size_t> got = distinct(subscriber->record());
      EXPECT_EQ(std::distance(got.lower_bound(first), got.end()), 30);
    }
  }

  void pause_under_load(NodeIndex victim) {
    publish_for(1s, publisher, name, 16, {.bytes = 4000});
    cluster->pause(victim, 10s);
    publish_for(13s, publisher, name, 16, {.bytes = 4000});
    cluster->run_for(10s);
    EXPECT_TRUE(all_acknowledged());
  }

  static std::set<std::size_t> distinct(const SubscriberRecord& subscriber) {
    std::set<std::size_t> numbers;
    for (const ReceivedRecord& got : subscriber.received)
      EXPECT_TRUE(numbers.insert(got.number).second) << "a second copy of " << got.number;
    return numbers;
  }

  // Returns how many it has lost.
  std::uint64_t expect_exact_account(const SubscriberRecord& subscriber) {
    std::uint64_t lost = 0;
    for (const LossRecord& loss : subscriber.losses) {
      EXPECT_NE(loss.count, 0U);
      EXPECT_NE(loss.cause, LossCause::slow_subscriber);
      lost += loss.count;
    }
    EXPECT_EQ(distinct(subscriber).size() + lost, sent().size()) << subscriber.node;
    return lost;
  }

  void expect_all_in_one_order(const SubscriberRecord& subscriber) {
    EXPECT_EQ(expect_exact_account(subscriber), 0U);
    EXPECT_TRUE(std::ranges::is_sorted(subscriber.received, {}, &ReceivedRecord::number));
    EXPECT_TRUE(std::ranges::equal(subscriber.received, subscribers[0]->record().received, {},
                                   &ReceivedRecord::position, &ReceivedRecord::position));
  }

  // A stopped consumer may delay its group once.
  void expect_unharmed(const SubscriberRecord& subscriber) {
    EXPECT_EQ(expect_exact_account(subscriber), 0U);
    for (const ReceivedRecord& got : subscriber.received)
      ASSERT_LE(got.at - sent()[got.number].sent_at, 3s);
  }

  const std::string name = "orders";
  std::vector<VirtualSubscriber*> subscribers;
};

TEST_F(TreeFaults, NobodyMissesAnythingInAnOrderedGroupWhileForwardersAreKilled) {
  kill_forwarders_under_load(GroupMode::ordered);
  for (const VirtualSubscriber* one : subscribers) expect_all_in_one_order(one->record());
}

TEST_F(TreeFaults, ABestEffortGroupLosesNothing) {
  config.overlay.scribe.sends_directly = false;
  kill_forwarders_under_load(GroupMode::best_effort);
  for (const VirtualSubscriber* one : subscribers)
    EXPECT_EQ(expect_exact_account(one->record()), 0U);
}

TEST_F(TreeFaults, ABestEffortGroupTellsExactlyWhatItLost) {
  config.overlay.scribe.retention_bytes_max = 0;
  config.overlay.scribe.sends_directly = false;
  kill_forwarders_under_load(GroupMode::best_effort);
  std::uint64_t lost = 0;
  for (const VirtualSubscriber* one : subscribers) lost += expect_exact_account(one->record());
  EXPECT_GT(lost, 0U);
}

TEST_F(TreeFaults, ASolePublisherNeedsNoForwarders) {
  kill_forwarders_under_load(GroupMode::best_effort);
  for (const VirtualSubscriber* one : subscribers)
    EXPECT_EQ(expect_exact_account(one->record()), 0U);
}

TEST_F(TreeFaults, PresenceBecomesTrueAgainWhoeverIsKilled) {
  config.overlay.scribe.child_refresh_interval = 2s;
  config.overlay.scribe.child_expiry = 6s;
  grow(GroupMode::best_effort, {.presence = true});
  const auto is_right = [&] {
    return std::ranges::all_of(subscribers, [&](const VirtualSubscriber* one) {
      return one->presence().members == subscribers.size() && one->presence().complete;
    });
  };
  run_until(is_right);
  const NodeIndex member = subscribers.back()->record().node;
  subscribers.pop_back();
  cluster->kill(member);
  run_until(is_right);
  EXPECT_EQ(std::ranges::count(subscribers[0]->presence().left, std::to_string(member),
                               &MemberName::name),
            1);
  expect_forwarder(0);
  for (const NodeIndex victim : {NodeIndex{0}, root()}) {
    cluster->kill(victim);
    cluster->run_for(5s);
    run_until(is_right);
  }
}

class TreeRepair : public TreeFaults, public testing::WithParamInterface<bool> {};
INSTANTIATE_TEST_SUITE_P(Hangs, TreeRepair, testing::Bool());

TEST_P(TreeRepair, MembersGetMessagesAgainAfterForwardersFail) {
  grow(GroupMode::best_effort);
  for (NodeIndex node = 0; node < forwarders; ++node) {
    expect_forwarder(node);
    expect_repair_within_four_seconds(node, GetParam());
  }
}

TEST_P(TreeRepair, MembersGetMessagesAgainAfterTheRootFails) {
  grow(GroupMode::best_effort);
  expect_repair_within_four_seconds(root(), GetParam());
  EXPECT_TRUE(view(root(), name).root);
}

// The parameters say whether the group is ordered, and whether the child's parent is the root.
class DroppedChild : public TreeFaults,
                     public testing::WithParamInterface<std::tuple<bool, bool>> {};
INSTANTIATE_TEST_SUITE_P(OrderedAndRoot, DroppedChild,
                         testing::Combine(testing::Bool(), testing::Bool()));

// A parent does not tell a child that it takes for dead. Other traffic, such as acknowledgements
// and the ring's heartbeats, may keep their link alive.
TEST_P(DroppedChild, RejoinsAlthoughItsParentSendsItOtherTraffic) {
  const auto [ordered, below_root] = GetParam();
  config.overlay.scribe.sends_directly = config.overlay.scribe.path_collapse = false;
  grow(ordered ? GroupMode::ordered : GroupMode::best_effort);
  limit_links(100'000'000);  // only such links report what they receive
  Simulation& simulation = cluster->simulation();
  const NodeIndex parent = below_root ? root() : 0;
  expect_forwarder(0);
  const PeerRef child = view(parent, name).children.back();
  for (Duration at = {}; at < 10s; at += 100ms)
    cluster->after(at, [&] { simulation.peer(parent).pastry().measure(child); });
  publish_for(1s, publisher, name);

  cluster->stall_links_to(parent, 1ms);  // the checker needs a fault that explains the loss
  simulation.peer(parent).scribe().child_failed(child);
  publish_for(3s, publisher, name);
  EXPECT_EQ(std::ranges::count(view(parent, name).children, child), 1);
  const std::size_t first = sent().size();
  publish_for(3s, publisher, name);
  cluster->run_for(4s);
  for (const VirtualSubscriber* one : subscribers) {
    const std::set<std::size_t> got = distinct(one->record());
    EXPECT_EQ(std::distance(got.lower_bound(first), got.end()), 30);
    const std::uint64_t lost = expect_exact_account(one->record());
    EXPECT_TRUE(!ordered || lost == 0) << lost;
  }
}

class PausedMember : public TreeFaults, public testing::WithParamInterface<bool> {
 protected:
  void SetUp() override {
    config.overlay.scribe.path_collapse = false;
    grow(GetParam() ? GroupMode::ordered : GroupMode::best_effort);
  }
};
INSTANTIATE_TEST_SUITE_P(Ordered, PausedMember, testing::Bool());

TEST_P(PausedMember, ALeafHarmsNobody) {
  const SubscriberRecord& leaf = subscribers.back()->record();
  subscribers.pop_back();
  ASSERT_TRUE(view(leaf.node, name).children.empty());
  pause_under_load(leaf.node);
  expect_exact_account(leaf);
  for (const VirtualSubscriber* one : subscribers) expect_unharmed(one->record());
}

TEST_P(PausedMember, AForwarderCostsThoseBelowItAPause) {
  const SubscriberRecord& forwarder = join(1, name).record();
  std::set<NodeIndex> below;
  for (NodeIndex node = hops; node < cluster->size(); ++node) {
    if (std::ranges::count(view(node, name).root_path, cluster->simulation().ref(1)) != 0)
      below.insert(node);
  }
  ASSERT_FALSE(below.empty());
  pause_under_load(1);
  expect_exact_account(forwarder);
  for (const VirtualSubscriber* one : subscribers) {
    expect_exact_account(one->record());
    if (GetParam()) expect_all_in_one_order(one->record());
    if (!below.contains(one->record().node)) expect_unharmed(one->record());
  }
}

}  // namespace
}  // namespace canopy::sim
