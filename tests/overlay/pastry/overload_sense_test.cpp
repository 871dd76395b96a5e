#include "overlay/pastry/overload_sense.hpp"

#include <gtest/gtest.h>

namespace canopy::pastry {
namespace {

using namespace std::chrono_literals;

constexpr MonoTime sense_start = MonoTime{} + 1h;

TEST(OverloadSense, DelaysThatLastCountAsAQueueUntilLongAfterTheLatest) {
  OverloadSense sense;
  sense.note_delay(700ms, sense_start);
  sense.note_delay(1s, sense_start + 2s);
  EXPECT_EQ(sense.queueing_delay(sense_start + 2s), 0s);
  sense.note_delay(600ms, sense_start + 4s);
  EXPECT_EQ(sense.queueing_delay(sense_start + 18s), 1s);
  EXPECT_TRUE(sense.is_overloaded(sense_start + 18s));
  EXPECT_FALSE(sense.is_overloaded(sense_start + 20s));
}

TEST(OverloadSense, TheLateAnswersAfterEachOutageAreNoQueue) {
  OverloadSense sense;
  for (const Duration end : {0s, 10s, 20s}) {
    for (int answer = 0; answer < 100; ++answer)
      sense.note_delay(8s, sense_start + end + answer * 10ms);
    EXPECT_FALSE(sense.is_overloaded(sense_start + end + 1s));
  }
}

TEST(OverloadSense, ShortDelaysDoNotCountAndLongOnesAreCapped) {
  OverloadSense sense;
  for (int second = 0; second < 10; ++second) sense.note_delay(400ms, sense_start + second * 1s);
  EXPECT_EQ(sense.queueing_delay(sense_start + 10s), 0s);
  for (int second = 10; second < 20; ++second) sense.note_delay(1min, sense_start + second * 1s);
  EXPECT_EQ(sense.queueing_delay(sense_start + 20s), 2s);
}

}  // namespace
}  // namespace canopy::pastry
