#include "files/commands/pace_watch.hpp"

#include <gtest/gtest.h>

namespace canopy::files {
namespace {

using namespace std::chrono_literals;

// All hosts are equally far behind, as when "slow" relays to the others.
struct FilePace : testing::Test {
  FilePace() { run(200ms, 0, 1ms); }

  void run(Duration span, std::uint64_t rate, Duration slow, Duration others = 1ms) {
    for (const MonoTime end = now + span; now < end; now += 100ms) {
      watch.observe("slow", slow, 800ms, now);
      for (const char* host : {"a", "b", "c"}) watch.observe(host, others, 800ms, now);
      watch.review(streamed += rate / 10, remaining, now);
    }
  }

  PaceWatch watch;
  MonoTime now{1h};
  std::uint64_t streamed = 0;
  std::uint64_t remaining = 100'000'000;
};

TEST_F(FilePace, TheHostWithTheQueueStaysOutIfThatHelps) {
  run(1s, 600'000, 100ms);
  run(10s, 6'000'000, 1ms);
  EXPECT_TRUE(watch.is_suspended("slow"));
  EXPECT_FALSE(watch.is_suspended("a"));
  run(1min, 6'000'000, 1ms);
  EXPECT_FALSE(watch.is_suspended("slow"));
}

TEST_F(FilePace, ItReturnsIfTheStreamGetsNoFaster) {
  run(1s, 600'000, 100ms);
  EXPECT_TRUE(watch.is_suspended("slow"));
  run(4s, 650'000, 100ms);
  EXPECT_FALSE(watch.is_suspended("slow"));
}

TEST_F(FilePace, AQueueAtTheSenderSuspendsNobody) {
  run(1s, 600'000, 100ms, 60ms);
  EXPECT_FALSE(watch.is_suspended("slow"));
}

TEST_F(FilePace, NobodyIsSuspendedWhileAllAreOverloaded) {
  run(1s, 600'000, 500ms, 50ms);
  EXPECT_FALSE(watch.is_suspended("slow"));
}

TEST_F(FilePace, NobodyIsSuspendedNearTheEnd) {
  remaining = 100'000;
  run(1s, 600'000, 100ms);
  EXPECT_FALSE(watch.is_suspended("slow"));
}

}  // namespace
}  // namespace canopy::files
