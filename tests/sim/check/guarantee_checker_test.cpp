#include "sim/check/guarantee_checker.hpp"

#include <gtest/gtest.h>

#include "sim/check/client_history.hpp"

namespace canopy::sim {
namespace {

// Three messages are acknowledged at 100 s, and the subscriber has the first.
class GuaranteeCheck : public testing::Test {
 protected:
  GuaranteeCheck() {
    history.sent.assign(
        3, {.name = "g", .sent_at = at(100), .completed_at = at(100), .completions = 1});
  }

  static MonoTime at(int seconds) { return MonoTime(std::chrono::seconds(seconds)); }
  void kill_at(int seconds) { history.faults = {{FaultKind::kill, {9}, at(seconds), at(seconds)}}; }
  bool passes() { return check_guarantees(history, tally = {}).empty(); }
  bool passes_with(std::uint64_t count, int seconds) {
    one.losses = {{count, at(seconds), LossCause::slow_subscriber}};
    return passes();
  }

  ClientHistory history;
  SubscriberRecord& one = history.subscribers.emplace_back(SubscriberRecord{
      .node = 1, .name = "g", .may_drop = true, .joined_at = at(1), .received = {{0, at(100)}}});
  DeliveryTally tally;
};

TEST_F(GuaranteeCheck, AFailureDoesNotExcuseSilence) {
  kill_at(100);
  EXPECT_FALSE(passes());
  EXPECT_FALSE(passes_with(0, 99));
  EXPECT_TRUE(passes_with(0, 103));
  EXPECT_EQ(tally.told, 2U);
}

TEST_F(GuaranteeCheck, CountsAreExactWithoutAFailure) {
  for (const std::uint64_t count : {0, 1, 3}) EXPECT_FALSE(passes_with(count, 101));
  EXPECT_TRUE(passes_with(2, 101));
  EXPECT_EQ(tally.counted, 2U);
  one.may_drop = false;
  EXPECT_FALSE(passes());
}

TEST_F(GuaranteeCheck, AReportOfAnotherFailureCoversNothing) {
  for (const int seconds : {10, 110}) {
    kill_at(seconds);
    EXPECT_FALSE(passes_with(0, 115));
  }
}

TEST_F(GuaranteeCheck, NoFailureExcusesALog) {
  history.groups["g"] = {GroupMode::durable};
  kill_at(100);
  EXPECT_FALSE(passes_with(0, 103));
}

TEST_F(GuaranteeCheck, AQueueGroupTakesEachMessageOnce) {
  one.queue_group = "q";
  SubscriberRecord& other = history.subscribers.emplace_back(one);
  other.received = {{1, at(100)}};
  EXPECT_FALSE(passes());
  other.received.push_back({2, at(100)});
  EXPECT_TRUE(passes());
  other.received.push_back({0, at(100)});
  EXPECT_FALSE(passes());
}

TEST_F(GuaranteeCheck, APatternKeepsThePublishersOrder) {
  one.name = "*";
  one.received = {{0, at(100)}, {1, at(100)}, {2, at(100)}};
  EXPECT_TRUE(passes());
  std::swap(one.received[1], one.received[2]);
  EXPECT_FALSE(passes());
}

TEST_F(GuaranteeCheck, OnlyAFailedPublishMayArriveAfterThoseOfTheNextProcess) {
  one.name = "*";
  one.received = {{0, at(100)}, {2, at(105)}, {1, at(105)}};
  history.sent[2].sent_at = history.sent[2].completed_at = at(105);
  history.faults = {{FaultKind::stop, {0}, at(100), at(102)}};
  EXPECT_FALSE(passes());
  history.sent[1].error = errc::shutting_down;
  EXPECT_TRUE(passes());
}

}  // namespace
}  // namespace canopy::sim
