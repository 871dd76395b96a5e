// Relay plans in a small virtual network: their life, their repair and the groups' guarantees.
#include <gtest/gtest.h>

#include "overlay/scribe/common/group_name.hpp"
#include "overlay/scribe/mini_net.hpp"
#include "support/batches.hpp"

namespace canopy::scribe::test {
namespace {

class PlansTest : public testing::TestWithParam<wire::GroupMode> {
 protected:
  static constexpr std::uint32_t batch = 20;

  void SetUp() override {
    net.config.scribe.relay = RelayPolicy::always;
    net.config.scribe.plan_burst_bytes = 4096;
    net.config.scribe.plan_chunk_bytes = 512;
    net.config.scribe.window_min = net.config.scribe.window_usual = 32 << 10;
    net.config.scribe.window_max = 32 << 10;
    net.config.scribe.path_collapse = false;
    net.build(16);
    root = net.closest_live(group);
    ASSERT_FALSE(net.create(root, prices, GetParam()));
    for (Box* box : net.live()) ASSERT_FALSE(net.join(box->ref, prices));
    net.run_for(2s);
  }

  void publish(wire::AckMode ack = wire::AckMode::root) {
    const auto done = [this](const PublishOutcome& outcome) {
      EXPECT_FALSE(outcome.error) << outcome.error.message();
      outcomes.push_back(outcome);
    };
    net[root].scribe().publish(prices, ack, numbered_batch(published, batch, 100).body, done,
                               {.count = batch});
    published += batch;
  }

  void stream_for(Duration span) {
    for (const MonoTime end = net.now() + span; net.now() < end; net.run_for(50ms)) publish();
  }

  wire::TreeReply describe(PeerRef peer) {
    std::optional<wire::TreeReply> found;
    net[root].scribe().tree(
        group, peer, nullptr,
        [&](boost::system::error_code, const wire::TreeReply& reply) { found = reply; });
    net.run_until([&] { return found.has_value(); }, 10s);
    return found.value_or(wire::TreeReply{});
  }

  // A peer that sends chunks, and has no Scribe children.
  PeerRef relay() {
    for (Box* box : net.live()) {
      const auto view = box->scribe().view(group);
      if (view && view->children.empty() && box->scribe().counters().chunks_sent != 0)
        return box->ref;
    }
    ADD_FAILURE() << "no relay";
    return root;
  }

  std::uint64_t total(std::uint64_t Counters::*counter) {
    std::uint64_t sum = 0;
    for (Box* box : net.live()) sum += box->scribe().counters().*counter;
    return sum;
  }

  static void expect_run(const Box& box, std::uint32_t first, std::uint32_t end) {
    ASSERT_EQ(box.delivered.size(), end - first);
    for (std::uint32_t i = first; i < end; ++i)
      ASSERT_NE(box.delivered[i - first].text.find(std::to_string(i) + " "), std::string::npos);
    EXPECT_TRUE(box.gaps.empty() && box.loss_causes.empty());
  }

  void expect_everything(PeerRef except = {}) {
    for (Box* box : net.live()) {
      if (box->ref != except) expect_run(*box, 0, published);
    }
  }

  MiniNet net{1};
  const Id group = group_id(prices, Id::bits);
  PeerRef root;
  std::uint32_t published = 0;
  std::vector<PublishOutcome> outcomes;
};

TEST_P(PlansTest, AQuietGroupHasNone) {
  for (int i = 0; i < 5; ++i) ASSERT_FALSE(net.publish(root, prices, "quiet").error);
  net.run_for(1s);
  EXPECT_EQ(net.sent("PlanUpdate"), 0U);
}

TEST_P(PlansTest, ABusyGroupGetsOneUntilItIsQuietAndThenLeavesNoTraffic) {
  for (std::uint64_t plans = 1; plans <= 2; ++plans) {
    stream_for(2s);
    EXPECT_NE(describe(root).plan_stream, 0U);
    EXPECT_EQ(describe(relay()).plan_sources.size(), 4U);
    net.run_for(3s);
    EXPECT_EQ(describe(root).plan_stream, 0U);
    EXPECT_EQ(net[root].scribe().counters().plans_started, plans);
  }
  expect_everything();
  EXPECT_EQ(net.sent("Multicast"), 0U);
  const std::size_t stream_bytes = numbered_batch(0, batch, 100).body.size() * published / batch;
  for (Box* box : net.live())
    EXPECT_LE(box->scribe().counters().chunk_bytes_sent, stream_bytes * 11 / 10);
  net.run_for(10s);
  const std::uint64_t updates = net.sent("PlanUpdate") + net.sent("PlanReport");
  net.run_for(10s);
  EXPECT_EQ(net.sent("PlanUpdate") + net.sent("PlanReport"), updates);
  EXPECT_EQ(describe(relay()).plan_stream, 0U);
}

TEST_P(PlansTest, MembersAcknowledgeAMessageThatCameThroughThePlan) {
  stream_for(1s);
  publish(wire::AckMode::members);
  net.run_for(400ms);
  EXPECT_EQ(outcomes.back().reach.members, 16U);
  EXPECT_TRUE(outcomes.back().reach.complete);
  EXPECT_EQ(net.sent("Multicast"), 0U);
  expect_everything();
}

TEST_P(PlansTest, AMessageAfterThePlanWaitsForItsDelayedChunks) {
  const PeerRef late =
      net.live().front()->ref == root ? net.live().back()->ref : net.live().front()->ref;
  net.lag = [&](PeerRef from, PeerRef to, const wire::Message& message) {
    const bool delayed = to == late && from != net[late].scribe().view(group)->parent;
    return delayed && holds_alternative<wire::Chunk>(message) ? 2900ms : 0ms;
  };
  publish();
  net.run_for(2500ms);
  net[root].scribe().publish(prices, wire::AckMode::root, numbered_batch(published++, 1, 10).body,
                             [](const PublishOutcome&) {});
  net.run_for(5s);
  EXPECT_GT(net.sent("Multicast"), 0U);
  expect_everything();
}

TEST_P(PlansTest, ARelayThatCrashesHangsOrLeavesIsReplacedWithoutLoss) {
  stream_for(1s);
  net.kill(relay());
  stream_for(3s);
  const PeerRef hung = relay();
  net.hang(hung);
  stream_for(5s);
  net.kill(hung);
  const PeerRef gone = relay();
  net[gone].scribe().leave(group);
  stream_for(1s);
  net.run_for(1s);
  expect_everything(gone);
  EXPECT_EQ(total(&Counters::chunks_fetched), 0U);
}

TEST_P(PlansTest, ASourceOfSeveralLateStripesIsNotReportedWhileItAnswersProbes) {
  // With so few relays, each serves several stripes.
  while (net.live().size() > 4) {
    const auto live = net.live();
    net.kill(live.front()->ref == root ? live.back()->ref : live.front()->ref);
    net.run_for(5s);
  }
  stream_for(1s);
  const std::uint64_t places = total(&Counters::plan_places_sent);
  net.lag = [](PeerRef, PeerRef, const wire::Message& message) {
    return holds_alternative<wire::Chunk>(message) ? 2500ms : 0ms;
  };
  publish();
  net.run_for(2500ms);
  EXPECT_GT(total(&Counters::chunk_requests_repeated), 0U);
  EXPECT_EQ(total(&Counters::plan_places_sent), places);
  net.lag = {};
  net.run_for(10s);
  expect_everything();
}

TEST_P(PlansTest, TheScribeParentServesWhatNoSourceDelivers) {
  stream_for(1s);
  const PeerRef cut_off = relay();
  const PeerRef parent = net[cut_off].scribe().view(group)->parent;
  net.lost = [&](PeerRef from, PeerRef to, const wire::Message& message) {
    return to == cut_off && from != parent && holds_alternative<wire::Chunk>(message);
  };
  stream_for(6s);
  net.run_for(6s);
  expect_everything();
  EXPECT_GT(net[parent].scribe().counters().chunks_fetched, 0U);
}

TEST_P(PlansTest, ANewMemberGetsEverythingFromItsJoinAndRelaysUnlessItDeclines) {
  net.config.scribe.relay = RelayPolicy::receive_only;
  const PeerRef metered = net.add("metered").ref;
  net.config.scribe.relay = RelayPolicy::always;
  const PeerRef willing = net.add("willing").ref;
  net.run_for(2s);
  ASSERT_EQ(net.closest_live(group), root);
  stream_for(1s);
  const std::uint32_t first = published;
  for (const PeerRef peer : {metered, willing}) ASSERT_FALSE(net.join(peer, prices));
  stream_for(2s);
  for (const PeerRef peer : {metered, willing}) {
    expect_run(net[peer], first, published);
    EXPECT_EQ(describe(peer).plan_sources.size(), 4U);
  }
  EXPECT_EQ(net[metered].scribe().counters().chunks_sent, 0U);
  EXPECT_GT(net[willing].scribe().counters().chunks_sent, 0U);
}

TEST_P(PlansTest, APeerThatLosesItsRightGetsNoFurtherChunk) {
  stream_for(1s);
  const PeerRef banned = relay();
  wire::AccessList list;
  list.join.everybody = false;
  for (Box* box : net.live()) {
    if (box->ref != banned) list.join.peers.push_back(net.table().id(box->ref));
  }
  std::ranges::sort(list.join.peers);
  ASSERT_FALSE(net.set_access(root, prices, list));
  std::size_t leaked = 0;
  net.lost = [&](PeerRef, PeerRef to, const wire::Message& message) {
    leaked += to == banned && holds_alternative<wire::Chunk>(message) ? 1 : 0;
    return false;
  };
  stream_for(2s);
  const std::uint64_t stream = describe(root).plan_stream;
  EXPECT_NE(stream, 0U);
  for (Box* box : net.live()) {
    if (box->ref == banned) continue;
    net[banned].send(box->ref, wire::ChunkRequest{group, stream, 1});
    net[banned].send(box->ref, wire::ChunkRequest{group, stream, 0, {1, 2, 3}});
  }
  stream_for(1s);
  EXPECT_EQ(leaked, 0U);
  expect_everything(banned);
}

TEST_P(PlansTest, AFullSubscriberHoldsThePublisher) {
  stream_for(1s);
  Box& full = net[relay()];
  full.scribe().set_subscribers_full(group, true);
  const std::uint32_t before = published;
  stream_for(10s);
  EXPECT_LT(full.delivered.size(), before + 400);
  full.scribe().set_subscribers_full(group, false);
  full.scribe().flush();
  net.run_for(5s);
  expect_everything();
  EXPECT_EQ(total(&Counters::children_lagging), 0U);
}

INSTANTIATE_TEST_SUITE_P(Modes, PlansTest,
                         testing::Values(wire::GroupMode::best_effort, wire::GroupMode::ordered),
                         [](const auto& test) {
                           return test.param == wire::GroupMode::ordered ? "Ordered" : "BestEffort";
                         });

}  // namespace
}  // namespace canopy::scribe::test
