// Requests that are sent to a fast responder before it is free.
#include "sim/cluster/cluster_fixture.hpp"

namespace canopy::sim {
namespace {

class FastResponders : public ClusterFixture {
 protected:
  static constexpr Duration round_trip = 10ms;
  static constexpr Duration quick = 100us;

  void SetUp() override {
    start(3);
    requester = add({.place = {50, 0}});
    cluster->run_for(3s);
  }

  VirtualSubscriber& respond(NodeIndex node, Duration time, std::size_t at_once = 1) {
    return join(node, "ask", {.requests = at_once, .pause = time});
  }
  void ask(std::size_t count, NodeIndex from, std::size_t bytes = 0) {
    cluster->send(from, std::vector<std::string>(count, "ask"),
                  {.kind = SendKind::request, .bytes = bytes, .within = 20s});
  }
  void await_replies(Duration limit) {
    run_until([&] { return all_acknowledged(); }, limit);
  }
  // The most requests that one receive has yielded. A responder answers those before the next.
  static std::size_t most_at_once(const VirtualSubscriber& responder) {
    std::map<MonoTime, std::size_t> counts;
    std::size_t most = 0;
    for (const ReceivedRecord& got : responder.record().received)
      most = std::max(most, ++counts[got.at]);
    return most;
  }
  // Peer 1 is in the middle of a burst, and peer 2 has just got a responder too.
  void begin_burst() {
    first = &respond(1, quick);
    ask(2000, requester);
    run_until([&] { return numbers(*first).size() > 500; }, 20 * round_trip);
    second = &cluster->subscribe(2, "ask", {.requests = 1, .pause = quick});
  }
  std::size_t executions() const { return numbers(*first).size() + numbers(*second).size(); }

  NodeIndex requester = 0;
  VirtualSubscriber* first = nullptr;
  VirtualSubscriber* second = nullptr;
};

TEST_F(FastResponders, ABurstTakesFewRoundTripsAndComesOneAtATime) {
  const auto& responder = respond(1, quick);
  ask(1000, requester);
  await_replies(30 * round_trip);
  expect_all_in_order(responder);
  EXPECT_EQ(most_at_once(responder), 1U);
}

TEST_F(FastResponders, AParallelResponderKeepsItsLimit) {
  const auto& responder = respond(1, quick, 3);
  ask(1000, requester);
  await_replies(30 * round_trip);
  expect_all_in_order(responder);
  EXPECT_LE(most_at_once(responder), 3U);
}

TEST_F(FastResponders, SlowOnesTakeTurnsAndWaitForEachRequest) {
  first = &respond(1, round_trip / 2);
  second = &respond(2, round_trip / 2);
  ask(100, requester);
  await_replies(2s);
  for (const auto* responder : {first, second}) {
    const auto& got = responder->record().received;
    EXPECT_GE(got.size(), 45U);
    for (std::size_t i = 1; i < got.size(); ++i) EXPECT_GE(got[i].at - got[i - 1].at, round_trip);
  }
}

TEST_F(FastResponders, FastOnesShareABurst) {
  first = &respond(1, quick);
  second = &respond(2, quick);
  ask(3000, requester);
  await_replies(40 * round_trip);
  EXPECT_EQ(executions(), 3000U);
  EXPECT_GT(std::min(numbers(*first).size(), numbers(*second).size()), 1000U);
}

TEST_F(FastResponders, LargeRequestsAreNotSentAhead) {
  const auto& got = respond(1, quick).record().received;
  ask(20, requester, 300'000);
  await_replies(5s);
  for (std::size_t i = 1; i < got.size(); ++i) EXPECT_GE(got[i].at - got[i - 1].at, round_trip);
}

TEST_F(FastResponders, NearRequestersAreServedDuringADistantStream) {
  respond(1, 1ms);
  for (int round = 0; round < 100; ++round) {
    ask(10, requester);
    if (round % 20 == 19) ask(1, round % 40 == 19 ? 1 : 2);
    cluster->run_for(round_trip);
  }
  await_replies(15s);
  for (const SentRecord& request : sent())
    ASSERT_LT(request.completed_at - request.sent_at, 1s) << request.node;
}

TEST_F(FastResponders, SeveralRequestersGetEachReplyWithFewOffers) {
  const NodeIndex other = add({.place = {50, 0}});
  const auto& responder = respond(1, quick);
  for (const NodeIndex node : {requester, other, NodeIndex{2}, NodeIndex{1}}) ask(1000, node);
  await_replies(2s);
  EXPECT_EQ(numbers(responder).size(), 4000U);
  EXPECT_EQ(most_at_once(responder), 1U);
  EXPECT_LT(cluster->simulation().peer(other).scribe().counters().anycast_offers, 2000U);
}

TEST_F(FastResponders, LostAndRepeatedFramesExecuteNothingTwice) {
  begin_burst();
  cluster->degrade_links({.loss = 0.02, .duplication = 0.05, .reordering_max = 2ms}, 100ms);
  await_replies(10s);
  EXPECT_EQ(executions(), 2000U);
}

TEST_F(FastResponders, OneThatTurnsSlowKeepsOnlyTheRequestThatItHas) {
  begin_burst();
  first->stall(3s);
  cluster->run_for(1s);
  EXPECT_EQ(std::ranges::count_if(sent(), &SentRecord::acknowledged), 1999);
  await_replies(3s);
  EXPECT_EQ(executions(), 2000U);
}

TEST_F(FastResponders, ASoleOneThatStallsGetsEverythingInOrder) {
  auto& responder = respond(1, quick);
  ask(2000, requester);
  for (const std::size_t count : {300U, 900U, 1500U}) {
    run_until([&] { return numbers(responder).size() > count; });
    responder.stall(50ms);
  }
  await_replies(3s);
  expect_all_in_order(responder);
}

TEST_F(FastResponders, OneThatLeavesReturnsThem) {
  begin_burst();
  first->leave();
  await_replies(1s);
  EXPECT_LE(executions(), 2001U);
}

TEST_F(FastResponders, OneThatDrainsReturnsThem) {
  begin_burst();
  first->drain();
  await_replies(1s);
  EXPECT_EQ(executions(), 2000U);
}

TEST_F(FastResponders, APeerThatStopsReturnsThem) {
  begin_burst();
  cluster->stop(1);
  await_replies(2s);
  EXPECT_LE(executions(), 2001U);
}

TEST_F(FastResponders, ThoseOfADeadPeerGoToAnother) {
  begin_burst();
  cluster->kill(1);
  await_replies(10s);
}

}  // namespace
}  // namespace canopy::sim
