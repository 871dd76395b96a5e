#include "base/transfer_window.hpp"

#include <deque>

#include <gtest/gtest.h>

namespace canopy {
namespace {

using namespace std::chrono_literals;

// A sender that always has data, on a path that serves one unit at a time.
class TransferWindowTest : public testing::Test {
 protected:
  // Returns the share of the path's rate that was used.
  double run_for(Duration time) {
    int acknowledged = 0;
    for (const MonoTime end = now + time; now < end; ++acknowledged) {
      while (in_flight.size() < window.size()) {
        free_at = std::max(free_at, now) + service_time;
        in_flight.push_back({free_at + round_trip, {now, in_flight.size() + 1}});
      }
      now = std::max(now, in_flight.front().first);
      window.acknowledged(in_flight.front().second, 1, now);
      in_flight.pop_front();
    }
    return 1.0 * acknowledged * service_time / time;
  }

  TransferWindow window{16, 1000};
  Duration service_time = 1ms;
  Duration round_trip = 100ms;
  MonoTime now{1h};
  MonoTime free_at;
  std::deque<std::pair<MonoTime, TransferWindow::Mark>> in_flight;
};

TEST_F(TransferWindowTest, GrowsToTwiceTheRateTimesTheRoundTrip) {
  EXPECT_GT(run_for(5s), 0.9);
  EXPECT_NEAR(window.size(), 200, 10);
}

TEST_F(TransferWindowTest, StopsAtItsMaximum) {
  service_time = 10us;
  run_for(2s);
  EXPECT_EQ(window.size(), 1000U);
}

TEST_F(TransferWindowTest, StaysSmallForANearReceiverThatIsSlow) {
  round_trip = 0ms;
  service_time = 10ms;
  run_for(10min);
  EXPECT_LE(window.size(), 24U);
}

TEST_F(TransferWindowTest, ShrinksWhenTheReceiverSlowsDown) {
  run_for(5s);
  service_time = 200ms;
  run_for(2min);
  EXPECT_EQ(window.size(), 16U);
}

TEST_F(TransferWindowTest, FollowsAPathThatBecomesLonger) {
  for (const Duration longer : {25ms, 50ms, 200ms}) {
    round_trip = 10ms;
    run_for(5s);
    round_trip = longer;
    run_for(4s);
    EXPECT_GT(run_for(2s), 0.9) << longer.count();
  }
}

}  // namespace
}  // namespace canopy
