#include "overlay/pastry/overload_sense.hpp"

#include <gtest/gtest.h>

namespace canopy::pastry {
namespace {

using namespace std::chrono_literals;

struct QueueSense : testing::Test {
  static constexpr MonoTime start = MonoTime{} + 1h;

  PeerTable peers;
  const PeerRef busy = peers.intern({.id = Id::hash_of("busy"), .name = "busy"});
  const PeerRef other = peers.intern({.id = Id::hash_of("other"), .name = "other"});
  OverloadSense sense;
};

TEST_F(QueueSense, APeerThatIsLateAgainHasAQueueUntilLongAfterItsLatestAnswer) {
  sense.note_delay(busy, 700ms, start);
  sense.note_delay(other, 1ms, start + 1s);
  EXPECT_EQ(sense.queueing_delay(start + 1s), 0s);
  sense.note_delay(busy, 1s, start + 2s);
  sense.note_delay(other, 600ms, start + 4s);
  EXPECT_EQ(sense.queueing_delay(start + 18s), 1s);
  EXPECT_TRUE(sense.is_overloaded(start + 18s));
  EXPECT_FALSE(sense.is_overloaded(start + 20s));
}

TEST_F(QueueSense, TheLateAnswersAfterEachOfSeveralOutagesAreNoQueue) {
  for (const MonoTime end : {start, start + 4s, start + 8s}) {
    for (int answer = 0; answer < 100; ++answer)
      sense.note_delay(answer < 50 ? busy : other, 2s, end + answer * 10ms);
    sense.note_delay(busy, 1ms, end + 1s);
    sense.note_delay(other, 1ms, end + 1s);
    EXPECT_FALSE(sense.is_overloaded(end + 1s));
  }
}

TEST_F(QueueSense, ShortDelaysDoNotCountAndLongOnesAreCapped) {
  for (int second = 0; second < 10; ++second) sense.note_delay(busy, 400ms, start + second * 1s);
  EXPECT_EQ(sense.queueing_delay(start + 10s), 0s);
  for (int second = 10; second < 20; ++second) sense.note_delay(busy, 5s, start + second * 1s);
  EXPECT_EQ(sense.queueing_delay(start + 20s), 2s);
}

}  // namespace
}  // namespace canopy::pastry
