#include "overlay/peer/subscriptions/lag_detector.hpp"

#include <gtest/gtest.h>

#include "base/random.hpp"

namespace canopy::node {
namespace {

using namespace std::chrono_literals;

TEST(LagDetector, AFullQueueLagsExactlyBelowTheMinimumRate) {
  Random random(1);
  for (int round = 0; round < 200; ++round) {
    const std::uint64_t per_tenth = random.below(26'000);
    LagDetector automatic(FlowPolicy::automatic);
    LagDetector waiting(FlowPolicy::wait);
    for (int tenth = 0; tenth < 400; ++tenth) {
      const QueueSample sample{true, false, false, per_tenth * static_cast<std::uint64_t>(tenth)};
      automatic.update(sample, {}, MonoTime(tenth * 100ms));
      waiting.update(sample, {}, MonoTime(tenth * 100ms));
    }
    EXPECT_EQ(automatic.lagging(), 20 * per_tenth < (256U << 10)) << per_tenth;
    EXPECT_EQ(waiting.limiting(), per_tenth != 0);
  }
}

TEST(LagDetector, AWorkerKeepsLimitingHoweverLongItIsFull) {
  LagDetector detector(FlowPolicy::automatic, false);
  for (int hour = 0; hour < 48; ++hour) {
    detector.update({true, false}, {}, MonoTime(hour * 1h));
    EXPECT_TRUE(detector.limiting());
  }
}

TEST(LagDetector, RecoversOnlyAfterKeepingUp) {
  LagDetector detector(FlowPolicy::wait);
  const auto lags_at = [&](Duration time, const QueueSample& sample) {
    detector.update(sample, {}, MonoTime(time));
    return detector.lagging();
  };
  EXPECT_FALSE(lags_at(0s, {true, false}));
  EXPECT_FALSE(lags_at(29s, {true, false}));
  EXPECT_TRUE(lags_at(30s, {true, false}));
  EXPECT_TRUE(lags_at(100s, {false, false}));
  EXPECT_TRUE(lags_at(101s, {}));
  EXPECT_TRUE(lags_at(105s, {false, false, true}));
  EXPECT_TRUE(lags_at(112s, {}));
  EXPECT_FALSE(lags_at(122s, {}));
}

}  // namespace
}  // namespace canopy::node
