#include "node/diagnostics/counter_watch.hpp"

#include <gtest/gtest.h>

#include "io/counter_registry.hpp"

namespace canopy::node {
namespace {

class CounterWatchTest : public ::testing::Test {
 protected:
  static MonoTime at(int second) { return MonoTime() + std::chrono::seconds(second); }
  void count(std::uint64_t value, int second) {
    std::vector<Counter> counters;
    const CounterSink add = counter_sink(counters);
    add(value, {"test.accepted", "Accepted."});
    add(value, {"test.refused", "Refused.",
                warns("limit", "canopy commands were refused", "Raise --limit-clients.")});
    watch_.observe(counters, at(second));
  }
  std::string warnings(int second) const {
    std::string text;
    for (const Finding& finding : watch_.findings(at(second)))
      if (finding.severity != Finding::Severity::ok) text += finding.message;
    return text;
  }
  static std::string rise(int count) {
    return "canopy commands were refused (test.refused rose by " + std::to_string(count) + ")";
  }

  CounterWatch watch_;
};

TEST_F(CounterWatchTest, WarnsUntilFiveMinutesAfterTheLastRise) {
  count(0, 0);
  EXPECT_EQ(warnings(0), "");
  count(2, 1);
  EXPECT_EQ(warnings(1), rise(2));
  count(3, 100);
  count(3, 399);
  EXPECT_EQ(warnings(399), rise(3));
  EXPECT_EQ(warnings(400), "");
  EXPECT_EQ(watch_.findings(at(700)).at(0).message, "until 10 minutes ago, " + rise(3));
  count(4, 700);
  EXPECT_EQ(warnings(700), rise(1));
}

TEST_F(CounterWatchTest, FollowsACounterThatStartsAgain) {
  count(9, 0);
  count(0, 1000);
  EXPECT_EQ(warnings(1000), "");
  count(1, 1001);
  EXPECT_EQ(warnings(1001), rise(1));
}

TEST_F(CounterWatchTest, LogsEveryRiseButOnlyOnceAMinute) {
  count(1, 0);
  EXPECT_EQ(watch_.take_log_lines(at(0)), std::vector{rise(1) + ". Raise --limit-clients."});
  count(5, 2);
  count(8, 4);
  EXPECT_TRUE(watch_.take_log_lines(at(59)).empty());
  EXPECT_TRUE(watch_.take_log_lines(at(60)).at(0).starts_with(rise(7)));
  EXPECT_TRUE(watch_.take_log_lines(at(200)).empty());
}

}  // namespace
}  // namespace canopy::node
