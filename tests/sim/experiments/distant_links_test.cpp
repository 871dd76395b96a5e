// Windows, relay plans and refills on links with a limited rate and a delay, in virtual time.
#include <gtest/gtest.h>

#include "overlay/scribe/common/group_name.hpp"
#include "sim/engine/simulation.hpp"
#include "sim/topology/plane.hpp"
#include "support/batches.hpp"
#include "support/full_run.hpp"

namespace canopy::sim {
namespace {

using namespace std::chrono_literals;

constexpr std::uint64_t mbit_per_s = 125'000;

class DistantLinks : public testing::TestWithParam<wire::GroupMode>, public Observer {
 protected:
  // Each node's site is given. Consecutive sites are `round_trip_ms` apart, on a line.
  void build(const std::vector<std::uint32_t>& sites, double round_trip_ms, std::uint64_t rate) {
    for (const std::uint32_t site : sites)
      plane.attach({site * round_trip_ms, 0.01 * static_cast<double>(plane.hosts())});
    world = std::make_unique<Simulation>(config, plane);
    world->observe(*this);
    for (NodeIndex node = 0; node < sites.size(); ++node) {
      const std::string name = "node-" + std::to_string(node);
      world->add_node(name, Id::hash_of(name));
      node == 0 ? world->found(node) : world->join(node, {0});
      world->run_for(5s);
      world->links().set_rates(node, {rate, rate, sites[node]});
    }
  }

  void add_group(NodeIndex root, const std::vector<NodeIndex>& members) {
    wire::GroupName name{"", "test"};
    do name.name = "group-" + std::to_string(++names_tried);
    while (!world->peer(root).pastry().is_root(scribe::group_id(name, Id::bits)));
    const auto check = [](boost::system::error_code error) { EXPECT_FALSE(error); };
    world->peer(root).scribe().create(name, GetParam(), check);
    world->run_for(1500ms);
    for (const NodeIndex member : members) world->peer(member).scribe().join(name, check);
    world->run_for(2s);
    groups.push_back(name);
    subscriptions += members.size();
  }

  // Each publisher sends `batches` to each group. Returns the payload rate of one subscription.
  double stream(std::size_t batches, NodeIndex publishers = 1) {
    const MonoTime start = world->now();
    const std::size_t total = batches * groups.size();
    std::vector<std::size_t> sent(publishers);
    const std::size_t expected = publishers * batches * batch.count * subscriptions;
    while (delivered < expected && world->now() < start + 6min && !HasFailure()) {
      for (NodeIndex node = 0; node < publishers; ++node) {
        while (sent[node] < total && unacknowledged[node] < 40'000)
          publish(node, groups[sent[node]++ % groups.size()]);
      }
      world->run_for(20ms);
      if (midway && 2 * delivered > expected) std::exchange(midway, nullptr)();
      for (NodeIndex node = 1; node < world->size(); ++node) {
        const auto last = static_cast<NodeIndex>(world->size() - 1);
        backlog_max = std::max(backlog_max, world->links().backlog(node, last));
      }
    }
    EXPECT_EQ(delivered, expected);
    EXPECT_EQ(sum_of(&scribe::Counters::children_lagging), 0U);
    for (NodeIndex node = 0; node < world->size(); ++node)
      EXPECT_TRUE(world->stopped(node) || world->peer(node).pastry().counters().evictions == 0);
    return static_cast<double>(publishers * batches * batch.body.size()) /
           std::chrono::duration<double>(world->now() - start).count();
  }

  void publish(NodeIndex node, const wire::GroupName& name) {
    unacknowledged[node] += batch.count;
    const auto done = [this, node](const scribe::PublishOutcome& outcome) {
      EXPECT_FALSE(outcome.error) << outcome.error.message();
      unacknowledged[node] -= outcome.count;
    };
    world->peer(node).scribe().publish(name, ack, batch.body, done, {.count = batch.count});
  }

  void multicast(NodeIndex node, const wire::Multicast& message) override {
    std::uint64_t& before = latest[{node, message.group, message.id.publisher}];
    EXPECT_TRUE(std::exchange(before, message.id.sequence) < message.id.sequence || may_reorder);
    delivered += message.count;
  }

  template <class Counter>
  std::uint64_t sum_of(Counter counter) const {
    std::uint64_t sum = 0;
    for (NodeIndex node = 0; node < world->size(); ++node)
      sum += world->stopped(node) ? 0 : world->peer(node).scribe().counters().*counter;
    return sum;
  }

  const wire::Batch batch = numbered_batch(0, 60, 1000);
  std::function<void()> midway;
  wire::AckMode ack = wire::AckMode::root;
  bool may_reorder = false;
  SimulationConfig config;
  Plane plane{500};
  std::vector<wire::GroupName> groups;
  std::map<NodeIndex, std::size_t> unacknowledged;
  std::map<std::tuple<NodeIndex, Id, Id>, std::uint64_t> latest;
  std::size_t names_tried = 0;
  std::size_t subscriptions = 0;
  std::size_t delivered = 0;
  std::size_t backlog_max = 0;  // towards the last node, from any but the first
  std::unique_ptr<Simulation> world;
};

TEST_P(DistantLinks, AStreamEntersEachUnnamedSiteOnce) {
  build({0, 0, 0, 0, 1, 1, 1, 1, 2, 2, 2, 2}, 100, 20 * mbit_per_s);
  add_group(1, {1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11});
  EXPECT_GT(stream(400), 0.8 * 20 * mbit_per_s);
  for (const std::uint32_t site : {1U, 2U})
    EXPECT_LT(world->links().bytes_entered(site), 460 * batch.body.size());
  EXPECT_EQ(sum_of(&scribe::Counters::chunks_duplicate), 0U);
}

TEST_P(DistantLinks, OtherSitesHelpOneWhoseHostsAreBusyAsRootAndPublisher) {
  build({0, 0, 0, 0, 1, 1, 1, 1, 2, 2, 2, 2}, 100, 20 * mbit_per_s);
  add_group(1, {0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11});
  EXPECT_GT(stream(400), 0.8 * 20 * mbit_per_s);
}

TEST_P(DistantLinks, TheWindowFillsAFastLongLink) {
  build({0, 1}, 250, 300 * mbit_per_s);
  add_group(0, {1});
  EXPECT_GT(stream(5000), 0.9 * 300 * mbit_per_s);
}

TEST_P(DistantLinks, ASmallBudgetBoundsTheWindow) {
  config.overlay.scribe.set_budget(1 << 20);
  build({0, 1}, 250, 300 * mbit_per_s);
  add_group(0, {1});
  EXPECT_LT(stream(300), 4 * (1 << 20));
}

TEST_P(DistantLinks, HundredsOfGroupsDoNotOverrunASlowMember) {
  build({0, 0, 1}, 100, 1000 * mbit_per_s);
  world->links().set_rates(2, {10 * mbit_per_s, 10 * mbit_per_s, 1});
  for (int group = 0; group < 500; ++group) add_group(1, {2});
  EXPECT_GT(500 * stream(6), 0.85 * 10 * mbit_per_s);
  EXPECT_LT(backlog_max, 10U << 20);
}

TEST_P(DistantLinks, HundredsOfGroupsWithManyRootsAndFastMembersWaitForASlowOne) {
  if (!canopy::full_run()) GTEST_SKIP() << "needs --full";
  build({0, 0, 0, 0, 0, 0, 1}, 100, 1000 * mbit_per_s);
  world->links().set_rates(6, {10 * mbit_per_s, 10 * mbit_per_s, 1});
  for (NodeIndex group = 0; group < 500; ++group) add_group(group % 6, {3, 4, 5, 6});
  EXPECT_GT(500 * stream(10), 0.8 * 10 * mbit_per_s);
}

TEST_P(DistantLinks, HundredsOfGroupsDoNotOverrunAForwarder) {
  config.overlay.pastry.b = 1;
  config.overlay.pastry.leaf_set_size = 2;
  config.overlay.scribe.path_collapse = false;
  build({0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1}, 100, 1000 * mbit_per_s);
  world->links().set_rates(11, {10 * mbit_per_s, 10 * mbit_per_s, 1});
  for (NodeIndex group = 0; group < 500; ++group) add_group(group % 11, {11});
  EXPECT_GT(500 * stream(10), 0.8 * 10 * mbit_per_s);
  EXPECT_LT(backlog_max, 48U << 20);
}

TEST_P(DistantLinks, PublishersKeepTheirOrderWhenTheRootCannotHoldTheirWindows) {
  config.overlay.scribe.held_bytes_max = 2 << 20;
  build({0, 0, 0, 0, 0, 0, 1, 1}, 100, 1000 * mbit_per_s);
  world->links().set_rates(7, {50 * mbit_per_s, 50 * mbit_per_s, 1});
  add_group(6, {7});
  EXPECT_GT(stream(300, 6), 0.7 * 50 * mbit_per_s);
  EXPECT_GT(sum_of(&scribe::Counters::publishes_shed), 0U);
}

TEST_P(DistantLinks, APublishThatWaitsForItsLinkTellsItsCaller) {
  build({0, 1}, 100, 2 * mbit_per_s);
  for (int group = 0; group < 30; ++group) add_group(1, {1});
  stream(1);
  for (std::size_t group = 1; group < groups.size(); ++group) publish(0, groups[group]);
  int notices = 0;
  scribe::PublishTerms terms{.count = batch.count};
  terms.on_wait = [&] { ++notices; };
  world->peer(0).scribe().publish(
      groups[0], ack, batch.body,
      [](const scribe::PublishOutcome& outcome) { EXPECT_FALSE(outcome.error); }, terms);
  world->run_for(20s);
  EXPECT_GE(notices, 4);
}

TEST_P(DistantLinks, ARefillCrossesASlowLinkOnce) {
  build({0, 1}, 200, 5 * mbit_per_s);
  add_group(0, {1});
  stream(1);
  for (int lost = 0; lost < 60; ++lost) {
    publish(0, groups[0]);
    world->links().clear(0);
  }
  publish(0, groups[0]);
  world->run_for(10s);
  const bool refills = GetParam() == wire::GroupMode::ordered;
  EXPECT_EQ(delivered, 62 * batch.count);
  EXPECT_EQ(sum_of(&scribe::Counters::messages_resent), refills ? 0U : 60 * batch.count);
  EXPECT_EQ(sum_of(&scribe::Counters::refills_sent), refills ? 60U : 0U);
}

class DistantDeparture : public DistantLinks {
 protected:
  void leave_with_full_relays();

  void expect_no_loss(NodeIndex leaving, std::uint64_t publisher_rate, NodeIndex slow = 0) {
    build({0, 1, 2, 1, 2, 0}, 80, 10 * mbit_per_s);
    world->links().set_rates(0, {publisher_rate, publisher_rate, 0});
    world->links().set_rates(leaving, {10 * mbit_per_s, publisher_rate, 1});
    if (slow != 0) world->links().set_rates(slow, {5 * mbit_per_s, 6 * mbit_per_s, 1});
    add_group(leaving, {2, 3, 4, 5});
    midway = [this, leaving] { world->depart(leaving); };
    EXPECT_GT(stream(400), (slow != 0 ? 3 : 6) * mbit_per_s);
  }
};

TEST_P(DistantDeparture, ARootLeavesInMidStream) { expect_no_loss(1, 10 * mbit_per_s); }
TEST_P(DistantDeparture, ARootWithAFastPublisherLeaves) { expect_no_loss(1, 1000 * mbit_per_s); }
TEST_P(DistantDeparture, ARootLeavesBesideASlowRelay) { expect_no_loss(1, 10 * mbit_per_s, 3); }

void DistantDeparture::leave_with_full_relays() {
  build({0, 1, 2, 1, 2, 0}, 80, 10 * mbit_per_s);
  add_group(1, {});
  const Id group = scribe::group_id(groups[0], Id::bits);
  std::vector<NodeIndex> members{2, 3, 4, 5};
  std::erase(members, world->node_of(world->peer(1).pastry().closest(group, 2)[1]));
  for (const NodeIndex member : members)
    world->peer(member).scribe().join(groups[0], [](boost::system::error_code) {});
  subscriptions = members.size();
  world->run_for(2s);
  may_reorder = GetParam() == wire::GroupMode::best_effort;
  midway = [&] {
    for (const NodeIndex member : members)
      world->links().set_rates(member, {mbit_per_s, 10 * mbit_per_s, 1});
    world->run_for(1s);
    world->depart(1);
    world->run_for(8s);
    for (const NodeIndex member : members)
      world->links().set_rates(member, {10 * mbit_per_s, 10 * mbit_per_s, 1});
  };
  EXPECT_GT(stream(200), mbit_per_s);
}

TEST_P(DistantDeparture, ASuccessorWithoutHistoryDoesNotWriteOffWhatARelayStillHas) {
  leave_with_full_relays();
}

using OrderedDeparture = DistantDeparture;

TEST_P(OrderedDeparture, TrackedMessagesOutlastTheParentThatAskedAboutThem) {
  ack = wire::AckMode::members;
  leave_with_full_relays();
}

INSTANTIATE_TEST_SUITE_P(Modes, OrderedDeparture, testing::Values(wire::GroupMode::ordered));
INSTANTIATE_TEST_SUITE_P(Modes, DistantDeparture,
                         testing::Values(wire::GroupMode::best_effort, wire::GroupMode::ordered));
INSTANTIATE_TEST_SUITE_P(Modes, DistantLinks,
                         testing::Values(wire::GroupMode::best_effort, wire::GroupMode::ordered));

}  // namespace
}  // namespace canopy::sim
