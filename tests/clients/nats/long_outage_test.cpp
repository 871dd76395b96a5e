#include "clients/nats/long_outage.hpp"

#include <gtest/gtest.h>

namespace canopy::clients::nats {
namespace {

using namespace std::chrono_literals;

class LongOutageTest : public testing::Test {
 protected:
  void run(Duration span, bool is_peer_missing) {
    for (const MonoTime end = now + span; now < end; now += 1s)
      outage.observe(is_peer_missing, now);
  }

  LongOutage outage;
  MonoTime now = MonoTime() + 1h;
};

TEST_F(LongOutageTest, ShortOutagesDoNotAddUp) {
  EXPECT_FALSE(outage.is_recent(now));
  for (int round = 0; round < 3; ++round) {
    run(30s, true);
    EXPECT_FALSE(outage.is_recent(now));
    run(1s, false);
  }
}

TEST_F(LongOutageTest, OutlastsTheReportsThatFollowIt) {
  run(40s, true);
  EXPECT_TRUE(outage.is_recent(now));
  run(50s, false);
  EXPECT_TRUE(outage.is_recent(now));
  run(20s, false);
  EXPECT_FALSE(outage.is_recent(now));
}

TEST_F(LongOutageTest, IncludesAPauseOfThisProcess) {
  run(1s, false);
  now += 1min;
  EXPECT_TRUE(outage.is_recent(now));
  run(5s, false);
  EXPECT_TRUE(outage.is_recent(now));
}

}  // namespace
}  // namespace canopy::clients::nats
