// Credit, admission, batches and loss reports in a small virtual network.
#include <gtest/gtest.h>

#include "base/text/daemon_groups.hpp"
#include "overlay/scribe/common/group_name.hpp"
#include "overlay/scribe/mini_net.hpp"
#include "overlay/wire/split.hpp"
#include "support/batches.hpp"

namespace canopy::scribe::test {
namespace {

class FlowTest : public testing::TestWithParam<wire::GroupMode> {
 protected:
  // `leaf` is below `forwarder`; `healthy` is a child of the root.
  void SetUp() override {
    net.config.pastry.b = 1;
    net.config.pastry.leaf_set_size = 4;
    net.config.scribe.history_bytes_max = 200'000;
    net.config.scribe.window_min = net.config.scribe.window_usual = net.config.scribe.window_max =
        64 << 10;
    net.build(16);
    root = net.closest_live(group);
    ASSERT_FALSE(net.create(root, prices, GetParam()));
    for (Box* box : net.live()) ASSERT_FALSE(net.join(box->ref, prices));
    net.run_for(1s);
    for (Box* box : net.live()) {
      const GroupView view = *box->scribe().view(group);
      if (view.root_path.size() >= 2 && view.children.empty()) leaf = box->ref;
      if (view.parent == root) healthy = box->ref;
    }
    ASSERT_TRUE(leaf);
    forwarder = net[leaf].scribe().view(group)->parent;
  }

  void publish(PeerRef from, int batches, std::uint32_t count = 50,
               wire::AckMode ack = wire::AckMode::root) {
    for (int i = 0; i < batches; ++i) {
      const auto done = [this, from, ack](const PublishOutcome& outcome) {
        EXPECT_FALSE(outcome.error) << outcome.error.message();
        EXPECT_EQ(outcome.reach.members, ack == wire::AckMode::members ? 16U : 0U);
        completed[from] += outcome.count;
      };
      net[from].scribe().publish(prices, ack, numbered_batch(0, count, 120).body, done,
                                 {.count = count});
    }
  }

  void set_full(bool full) {
    net[leaf].scribe().set_subscribers_full(group, full);
    net[leaf].scribe().flush();
  }

  bool ordered() const { return GetParam() == wire::GroupMode::ordered; }

  MiniNet net{1};
  const Id group = group_id(prices, Id::bits);
  PeerRef root, forwarder, leaf, healthy;
  std::map<PeerRef, std::size_t> completed;
};

TEST_P(FlowTest, AFullSubscriberHoldsPublishersWithoutTimeoutOrRetry) {
  set_full(true);
  publish(healthy, 100, 50, wire::AckMode::none);
  publish(root, 100, 50, wire::AckMode::members);
  net.run_for(25s);
  EXPECT_LT(net[leaf].delivered.size(), 1000U);
  EXPECT_LT(completed[healthy], 5000U);
  set_full(false);
  net.run_for(20s);
  for (Box* box : net.live()) {
    EXPECT_EQ(box->delivered.size(), 10'000U);
    EXPECT_EQ(box->scribe().counters().children_lagging, 0U);
    EXPECT_EQ(box->scribe().counters().publish_retries, 0U);
  }
  const auto requests = net.sent("CreditRequest");
  net.run_for(20s);
  EXPECT_EQ(net.sent("CreditRequest"), requests);
}

TEST(LossCounters, LeaveOutTheNoticesOfGateways) {
  for (const wire::GroupName& name : {prices, {std::string(placement_group_name), "cluster"}}) {
    MiniNet net{1};
    net.config.scribe.retention_bytes_max = 0;
    net.build(4);
    const PeerRef root = net.closest_live(group_id(name, Id::bits));
    ASSERT_FALSE(net.create(root, name, wire::GroupMode::best_effort));
    for (Box* box : net.live()) ASSERT_FALSE(net.join(box->ref, name));
    for (const bool is_dropped : {false, true, false}) {
      net.lost = [is_dropped](PeerRef, PeerRef, const wire::Message& message) {
        return is_dropped && holds_alternative<wire::Multicast>(message);
      };
      ASSERT_FALSE(net.publish(root, name, "notice").error);
      net.run_for(15s);
    }
    for (Box* box : net.live()) {
      if (box->ref == root) continue;
      EXPECT_EQ(box->told_lost, 1U);
      EXPECT_EQ(box->scribe().counters().multicasts_missed, name == prices ? 1U : 0U);
    }
  }
}

TEST_P(FlowTest, LostCreditIsRequestedAgain) {
  int seen = 0;
  net.lost = [&](PeerRef from, PeerRef, const wire::Message& message) {
    if (from != leaf || !holds_alternative<wire::Credit>(message)) return false;
    ++seen;
    return seen % 3 != 0;
  };
  publish(healthy, 60);
  net.run_for(30s);
  EXPECT_EQ(net[leaf].delivered.size(), 3000U);
  EXPECT_EQ(net[forwarder].scribe().counters().children_lagging, 0U);
}

TEST_P(FlowTest, ACongestedChildLagsAloneAndIsToldTheCause) {
  net[forwarder].backlogs[leaf] = 9 << 20;
  net.lost = [&](PeerRef, PeerRef to, const wire::Message& message) {
    return to == leaf && holds_alternative<wire::CreditRequest>(message);
  };
  publish(root, 100);
  ASSERT_TRUE(net.run_until([&] { return completed[root] > 1000; }, 3s));
  net.run_for(15s);
  for (Box* box : net.live())
    EXPECT_EQ(box->scribe().counters().children_lagging, box->ref == forwarder ? 1U : 0U);
  net[forwarder].backlogs.clear();
  net.lost = nullptr;
  net.run_for(15s);
  std::uint64_t told = net[leaf].told_lost;
  for (const Missed& gap : net[leaf].gaps) {
    told += gap.last - gap.first + 1;
    EXPECT_TRUE(gap.congestion);
  }
  EXPECT_GT(told, 0U);
  EXPECT_EQ(net[leaf].delivered.size() + told, 5000U);
  EXPECT_EQ(net[leaf].loss_causes, std::vector(ordered() ? 0 : 1, LossCause::congestion));
}

TEST_P(FlowTest, FinishedRoundsFreeTheirSlots) {
  publish(healthy, 4500, 1, wire::AckMode::members);
  EXPECT_TRUE(net.run_until([&] { return completed[healthy] == 4500; }, 60s));
}

TEST_P(FlowTest, ARetryThatOverlapsSingleMessagesDeliversEachOnce) {
  const PeerDescriptor& from = net.table()[healthy];
  const wire::Publish batch{.group = group,
                            .name = prices,
                            .id = {from.id, from.incarnation, 10},
                            .origin = healthy,
                            .body = numbered_batch(0, 10).body,
                            .count = 10};
  // A publisher's first message waits until the root has listed it.
  net[root].peer->receive(healthy, wire::slice(batch, 0, 1));
  net.run_for(300ms);
  for (const wire::Publish& part :
       {wire::slice(batch, 1, 1), batch, batch, wire::slice(batch, 5, 1)}) {
    net[root].peer->receive(healthy, part);
  }
  net.run_for(1s);
  ASSERT_EQ(net[leaf].delivered.size(), 10U);
  for (std::uint32_t i = 0; i < 10; ++i)
    EXPECT_EQ(net[leaf].delivered[i].text, numbered_batch(i, 1).body.view());
}

TEST_P(FlowTest, ANewMemberThatMissesItsOnlyMessagesGetsThem) {
  net.kill(forwarder);
  publish(root, 1);
  net.run_for(15s);
  EXPECT_EQ(net[leaf].delivered.size(), 50U);
  EXPECT_TRUE(net[leaf].loss_causes.empty());
}

INSTANTIATE_TEST_SUITE_P(Modes, FlowTest,
                         testing::Values(wire::GroupMode::best_effort, wire::GroupMode::ordered));

}  // namespace
}  // namespace canopy::scribe::test
