// The order in which a standard queue serves message groups and redeliveries.
#include <gtest/gtest.h>

#include "storage/queue/loop.hpp"

namespace canopy::queue {
namespace {

// Each body is the name of its group.
void send_to_groups(Loop& loop, std::size_t groups, std::size_t each,
                    std::optional<std::int64_t> delay = {}, const std::string& queue = "q") {
  for (std::size_t i = 0; i < groups * each; ++i) {
    SendEntry entry;
    entry.group_id = std::to_string(i % groups);
    entry.body = text(*entry.group_id);
    entry.delay_seconds = delay;
    if (queue.ends_with(".fifo")) entry.deduplication_id = std::to_string(i);
    loop.begin(SendMessage{named(queue), std::move(entry)});
  }
  loop.settle();
  loop.answers.clear();
}

Texts work_once(Loop& loop, std::int64_t max) {
  Texts bodies;
  for (const Message& message : loop.receive("q", max)) {
    bodies.emplace_back(message.body.view());
    loop.begin(DeleteMessage{named("q"), message.receipt_handle});
  }
  loop.settle();
  return bodies;
}

std::size_t work_until_empty(Loop& loop) {
  std::size_t count = 0;
  while (const std::size_t more = work_once(loop, 10).size()) count += more;
  return count;
}

// Each group that is served sends again.
bool serves_within(Loop& loop, const std::string& body, std::size_t receives) {
  for (; receives > 0; --receives) {
    const std::string group = work_once(loop, 1).at(0);
    if (group == body) return true;
    loop.send("q", group, group);
  }
  return false;
}

class ManyGroups : public testing::TestWithParam<std::size_t> {
 protected:
  ManyGroups() { loop.create("q"); }
  const std::size_t groups = GetParam();
  Loop loop;
};
INSTANTIATE_TEST_SUITE_P(AroundAShortRound, ManyGroups, testing::Values(255U, 257U, 2'560U));

TEST_P(ManyGroups, ThatAreDelayedOrInFlightHideNoVisibleMessage) {
  send_to_groups(loop, groups, 1);
  while (!loop.receive("q", 10, 900).empty()) continue;
  send_to_groups(loop, groups, 1, 900);
  for (const bool restarts : {false, true}) {
    loop.send("q", "now", "other");
    if (restarts) loop.stop_and_restart();
    EXPECT_EQ(work_once(loop, 10), Texts{"now"});
  }
  loop.store->ranges = 0;
  EXPECT_TRUE(loop.receive("q").empty());
  EXPECT_EQ(loop.store->ranges, 0U);
  loop.advance(900'000);
  EXPECT_EQ(work_until_empty(loop), 2 * groups);
}

TEST_P(ManyGroups, WithBacklogsLetAQuietGroupAndUngroupedMessagesPass) {
  for (const bool restarts : {true, false}) {
    send_to_groups(loop, groups, 1);
    loop.send("q", "quiet", "quiet");
    send_to_groups(loop, groups, 1);
    if (restarts) loop.restart();
    EXPECT_TRUE(serves_within(loop, "quiet", 257));
    loop.send("q", "ungrouped");
    EXPECT_TRUE(serves_within(loop, "ungrouped", 257));
  }
  EXPECT_EQ(work_until_empty(loop), 4 * groups);
}

TEST_P(ManyGroups, ThatSendAfterEachTurnDoNotBuryANewcomer) {
  send_to_groups(loop, groups, 1);
  for (int round = 0; round < 2; ++round) {
    const Texts served = work_once(loop, 10);
    loop.send("q", "quiet", "quiet");
    for (const std::string& group : served) loop.send("q", group, group);
    EXPECT_TRUE(serves_within(loop, "quiet", 520));
  }
}

TEST(Fairness, EveryGroupIsServedAroundTheSizeOfTheTable) {
  Limits limits;
  limits.lanes_max = 20;
  limits.lanes_read_ahead_max = 4;
  for (const std::size_t groups : {19U, 21U, 200U}) {
    Loop loop(limits);
    loop.create("q");
    send_to_groups(loop, groups, 1, 900);
    loop.send("q", "now", "other");
    EXPECT_EQ(work_once(loop, 10), Texts{"now"});
    send_to_groups(loop, groups, 20);
    std::set<std::string> served;
    for (std::size_t i = 0; i < 3 * groups; ++i) {
      const std::string group = *served.insert(work_once(loop, 1).at(0)).first;
      loop.send("q", group, group);
    }
    EXPECT_EQ(served.size(), groups);
    EXPECT_EQ(work_until_empty(loop), 20 * groups);
    loop.advance(900'000);
    EXPECT_EQ(work_until_empty(loop), groups);
  }
}

TEST(Fairness, ADelayQueueDeliversEveryGroupOnTime) {
  Loop loop;
  loop.create("q", {{"DelaySeconds", "5"}, {"MessageRetentionPeriod", "60"}});
  for (int second = 0; second < 16; ++second) {
    if (second % 2 == 0) send_to_groups(loop, 300, 1);
    EXPECT_EQ(work_until_empty(loop), second >= 5 && second % 2 == 1 ? 300U : 0U);
    loop.advance(1'000);
  }
}

TEST(Fairness, FailingMessagesTakeTurnsWithNewOnes) {
  for (const auto& group : {std::optional<std::string>(), std::optional<std::string>("g")}) {
    Loop loop;
    loop.create("q", {{"VisibilityTimeout", "1"}});
    for (int i = 0; i < 31; ++i) loop.send("q", std::to_string(i), group);
    std::set<std::string> seen;
    for (int i = 0; i < 62; ++i) {
      seen.insert(loop.bodies("q", 1).at(0));
      loop.advance(100);
    }
    EXPECT_EQ(seen.size(), 31U);
  }
}

TEST(Fairness, ARedeliveryUsesTheTurnOfItsOwnGroup) {
  Loop loop;
  loop.create("q");
  loop.send("q", "bad", "a");
  for (int i = 0; i < 5; ++i) loop.send("q", "good", "b");
  for (int i = 0; i < 5; ++i) {
    const Message bad = loop.receive("q", 1).at(0);
    EXPECT_EQ(bad.body.view(), "bad");
    loop.ask<Done>(ChangeMessageVisibility{named("q"), bad.receipt_handle, 0});
    EXPECT_EQ(work_once(loop, 1), Texts{"good"});
  }
}

TEST(Fairness, TooManyRedeliveriesHoldBackNewMessagesAndAreCounted) {
  Limits limits;
  limits.redeliveries_max = 20;
  for (const std::size_t count : {19U, 21U, 200U}) {
    Loop loop(limits);
    loop.create("q");
    send_to_groups(loop, count, 1);
    std::set<std::string> seen;
    for (int i = 0; i < 100; ++i) seen.insert(loop.bodies("q", 1, 0).at(0));
    EXPECT_EQ(seen.size(), std::min(count, limits.redeliveries_max));
    EXPECT_EQ(loop.machine->statistics().redeliveries_limited > 0, count > 20);
    EXPECT_EQ(work_until_empty(loop), count);
  }
}

// A topic reads its bridges' messages from such a queue.
TEST(Fairness, AHiddenQueueRepeatsItsMessagesInOrder) {
  Loop loop;
  const Caller local = Caller::local_root(owner.account);
  ReceiveMessage action = Loop::receiving("q", 2, 0);
  action.queue.region = "sns/us-east-1";
  ASSERT_TRUE(is_hidden(action.queue));
  loop.ask<CreateQueueResult>(CreateQueue{action.queue, {}, {}}, local);
  for (const char* body : {"1", "2", "3"})
    loop.ask<Sent>(SendMessage{action.queue, {{}, text(body), {}, {}, {}, {}, {}}}, local);
  for (int i = 0; i < 2; ++i)
    EXPECT_EQ(loop.ask<ReceiveMessageResult>(action, local).messages.at(1).body.view(), "2");
}

TEST(Retention, ReachesEveryGroupAroundTheSizeOfASweep) {
  for (const std::string queue : {"q", "q.fifo"}) {
    for (const std::size_t groups : {511U, 513U, 1'025U, 5'120U}) {
      Loop loop;
      loop.create(queue, {{"MessageRetentionPeriod", "60"}});
      for (const char* group : {"1", "1", "1", "2", "3", "4"}) {
        loop.send(queue, "old", group);
        loop.advance(2'000);
      }
      loop.advance(40'000);
      send_to_groups(loop, groups, 1, {}, queue);
      for (int i = 0; i < 30; ++i) loop.advance(1'000);
      EXPECT_EQ(loop.machine->take_discards()[named(queue)].expired, 6U);
      for (int i = 0; i < 2; ++i) loop.advance(30'000);
      EXPECT_EQ(loop.machine->take_discards()[named(queue)].expired, groups);
    }
  }
}

}  // namespace
}  // namespace canopy::queue
