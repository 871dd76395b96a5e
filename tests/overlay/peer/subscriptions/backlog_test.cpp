#include "overlay/peer/subscriptions/backlog.hpp"

#include <deque>
#include <random>

#include <gtest/gtest.h>

namespace canopy::node {
namespace {

using namespace std::chrono_literals;

TEST(BacklogAge, IsNeverTooHighAndAtMostAFewPercentTooLow) {
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    std::mt19937_64 random(seed);
    BacklogAge age;
    Backlog backlog;
    std::deque<MonoTime> unread;
    Duration longest{};
    for (MonoTime now{}; now < MonoTime{} + 2h; now += 1s) {
      for (auto count = random() % (2 + seed % 5); count > 0; --count) {
        unread.push_back(now);
        backlog += {1, 1};
      }
      for (auto count = random() % 3; count > 0 && !unread.empty(); --count) {
        unread.pop_front();
        --backlog.unread;
      }
      age.sample(backlog, now);
      const Duration actual = unread.empty() ? Duration() : now - unread.front();
      longest = std::max(longest, actual);
      ASSERT_LE(age.oldest_wait(backlog, now), actual) << "seed " << seed;
      // After a pause in the arrivals, the next sample may be much younger.
      ASSERT_GE(age.oldest_wait(backlog, now), actual - longest / 10 - 20s) << "seed " << seed;
    }
  }
}

TEST(BacklogAge, StartsAnewOnceEverythingHasBeenRead) {
  BacklogAge age;
  age.sample({10, 10}, MonoTime{});
  EXPECT_EQ(age.oldest_wait({10, 1}, MonoTime{} + 1min), 1min);
  EXPECT_EQ(age.oldest_wait({15, 5}, MonoTime{} + 1min), 0s);
  age.sample({15, 5}, MonoTime{} + 1min);
  EXPECT_EQ(age.oldest_wait({15, 5}, MonoTime{} + 63s), 3s);
}

}  // namespace
}  // namespace canopy::node
