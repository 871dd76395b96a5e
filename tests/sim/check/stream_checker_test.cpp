#include "sim/check/stream_checker.hpp"

#include <gtest/gtest.h>

#include "sim/check/client_history.hpp"

namespace canopy::sim {
namespace {

// Node 0 publishes three messages at 100 s, just as node 9 is killed. The subscriber has all.
class StreamCheck : public testing::Test {
 protected:
  StreamCheck() {
    history.sent.assign(
        3, {.name = "g", .sent_at = at(100), .completed_at = at(100), .completions = 1});
    add_fault(FaultKind::kill, 9, 100, 100);
    receive({0, 1, 2});
  }

  static MonoTime at(int seconds) { return MonoTime(std::chrono::seconds(seconds)); }
  void add_fault(FaultKind kind, NodeIndex node, int from, int until) {
    history.faults.push_back({kind, {node}, at(from), at(until)});
  }
  void receive(const std::vector<std::size_t>& numbers) {
    one.received.clear();
    for (const std::size_t number : numbers) one.received.push_back({number, at(101)});
  }
  // The names of the rules that the history breaks.
  std::string breaches() {
    tally = {};
    std::string rules;
    for (const std::string& finding : check_streams(history, tally))
      rules += finding.substr(0, finding.find(':') + 1);
    return rules;
  }

  ClientHistory history;
  SubscriberRecord& one = history.subscribers.emplace_back(
      SubscriberRecord{.node = 1, .name = "g", .joined_at = at(1)});
  DeliveryTally tally;
};

TEST_F(StreamCheck, TheDeathOfAnotherPeerExcusesNothing) {
  for (const char* name : {"g", "*"}) {
    one.name = name;
    one.losses = {};
    receive({0, 1, 2});
    EXPECT_EQ(breaches(), "");
    EXPECT_EQ(tally.promised, 3U);
    receive({0, 2});
    EXPECT_EQ(breaches(), "loss:");
    receive({0, 1, 1, 2});
    EXPECT_EQ(breaches(), "repeat:");
    receive({0, 2, 1});
    EXPECT_EQ(breaches(), "order:");
    receive({0, 1, 2});
    one.losses = {{0, at(103)}};
    EXPECT_EQ(breaches(), "report:");
  }
}

TEST_F(StreamCheck, TheEndOfThePublishersPeerExcusesAllButAWrongCount) {
  history.faults.clear();
  add_fault(FaultKind::kill, 0, 101, 101);
  receive({2, 0, 0});
  one.losses = {{0, at(103)}, {1, at(103)}};
  EXPECT_EQ(breaches(), "");
  one.losses = {{2, at(103)}};
  EXPECT_EQ(breaches(), "count:");
  add_fault(FaultKind::kill, 9, 102, 102);
  EXPECT_EQ(breaches(), "");
}

TEST_F(StreamCheck, ALongOutageExcusesOnlyLossesAndReports) {
  receive({2, 0});
  one.losses = {{1, at(130)}};
  add_fault(FaultKind::cut, 1, 100, 112);
  EXPECT_EQ(breaches(), "order:loss:report:");
  add_fault(FaultKind::pause, 1, 114, 125);
  EXPECT_EQ(breaches(), "order:");
}

TEST_F(StreamCheck, NothingIsPromisedToASubscriberThatDropsOrReturnsLate) {
  receive({0});
  one.may_drop = true;
  EXPECT_EQ(breaches(), "");
  one.may_drop = false;
  one.late_returns = {at(130)};
  EXPECT_EQ(breaches(), "");
  EXPECT_EQ(tally.promised, 0U);
}

}  // namespace
}  // namespace canopy::sim
