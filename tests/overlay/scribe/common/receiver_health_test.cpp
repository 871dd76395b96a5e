#include "overlay/scribe/common/receiver_health.hpp"

#include <gtest/gtest.h>

namespace canopy::scribe {
namespace {

class ReceiverHealthTest : public testing::Test {
 protected:
  using Stage = ReceiverHealth::Stage;
  static constexpr Duration heartbeat_time = std::chrono::seconds(1);
  static constexpr unsigned ticks_in_period = 8;

  void stay_quiet(unsigned ticks) {
    for (unsigned tick = 0; tick < ticks; ++tick) health_.count_quiet_tick();
  }

  void run_average_rule(unsigned ticks, std::size_t largest = 0) {
    for (unsigned tick = 0; tick < ticks; ++tick) {
      health_.count_congested_tick();
      health_.judge_average_rate(flow_, heartbeat_time, largest);
    }
  }

  void run_period_rule(unsigned ticks, std::uint64_t sent_bytes) {
    for (unsigned tick = 0; tick < ticks; ++tick) {
      health_.count_congested_tick();
      if (health_.begins_period(ticks_in_period)) health_.judge_past_period(flow_, sent_bytes, 6);
    }
  }

  const FlowOptions flow_{.min_bytes = 1000, .period = std::chrono::seconds(2)};
  ReceiverHealth health_;
};

TEST_F(ReceiverHealthTest, ALaterStageIncludesTheEarlierOnes) {
  EXPECT_FALSE(health_.is_overdue());
  health_.worsen_to(Stage::silent);
  health_.worsen_to(Stage::overdue);
  EXPECT_TRUE(health_.is_overdue());
  EXPECT_TRUE(health_.is_silent());
  EXPECT_FALSE(health_.is_down());
}

TEST_F(ReceiverHealthTest, APeerRecoversByAnsweringAndThenMakingProgress) {
  stay_quiet(6);
  EXPECT_EQ(health_.quiet_time(heartbeat_time), std::chrono::milliseconds(1500));
  health_.suspect();
  health_.worsen_to(Stage::down);
  health_.note_progress();
  EXPECT_TRUE(health_.is_down());

  health_.note_answer();
  EXPECT_EQ(health_.quiet_ticks(), 0U);
  EXPECT_FALSE(health_.is_suspected());
  EXPECT_FALSE(health_.is_silent());
  EXPECT_TRUE(health_.is_overdue());

  health_.note_progress();
  EXPECT_FALSE(health_.is_overdue());
}

TEST_F(ReceiverHealthTest, ALiveLinkExtendsTheSilenceThatIsAllowed) {
  const ReceiverHealth::SilenceLimits limits{.usual = 3, .on_live_link = 10};
  const auto alive = [] { return true; };
  const auto dead = [] { return false; };
  stay_quiet(3);
  EXPECT_FALSE(health_.is_quiet_for_too_long(limits, dead));
  stay_quiet(1);
  EXPECT_TRUE(health_.is_quiet_for_too_long(limits, dead));
  stay_quiet(6);
  EXPECT_FALSE(health_.is_quiet_for_too_long(limits, alive));
  stay_quiet(1);
  EXPECT_TRUE(health_.is_quiet_for_too_long(limits, alive));
}

TEST_F(ReceiverHealthTest, TheAverageIsSlowOnceItIsAWholePeriodBehind) {
  health_.count_confirmed(500);
  run_average_rule(2 * ticks_in_period - 1);
  EXPECT_FALSE(health_.is_slow());
  run_average_rule(1);
  EXPECT_TRUE(health_.is_slow());

  health_.count_confirmed(1500);
  run_average_rule(1);
  EXPECT_FALSE(health_.is_slow());
  EXPECT_EQ(health_.congested_ticks(), 0U);
}

TEST_F(ReceiverHealthTest, TheAverageAllowsForALargeMessageInTransit) {
  run_average_rule(6 * ticks_in_period - 1, 5000);
  EXPECT_FALSE(health_.is_slow());
  run_average_rule(1, 5000);
  EXPECT_TRUE(health_.is_slow());
}

TEST_F(ReceiverHealthTest, EachWholePeriodIsJudgedOnItsOwn) {
  run_period_rule(ticks_in_period, 500);
  EXPECT_FALSE(health_.is_slow());
  run_period_rule(1, 500);
  EXPECT_TRUE(health_.is_slow());

  health_.count_confirmed(1000);
  run_period_rule(ticks_in_period, 500);
  EXPECT_FALSE(health_.is_slow());
  run_period_rule(ticks_in_period, 500);
  EXPECT_TRUE(health_.is_slow());

  health_.end_congestion();
  EXPECT_FALSE(health_.is_slow());
}

TEST_F(ReceiverHealthTest, APeerThatHasStoppedIsNotSlowInAPeriod) {
  run_period_rule(ticks_in_period + 1, 0);
  EXPECT_FALSE(health_.is_slow());
  stay_quiet(7);
  run_period_rule(ticks_in_period, 500);
  EXPECT_FALSE(health_.is_slow());
}

}  // namespace
}  // namespace canopy::scribe
