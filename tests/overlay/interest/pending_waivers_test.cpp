#include "overlay/interest/pending_waivers.hpp"

#include <gtest/gtest.h>

namespace canopy::interest {
namespace {

using namespace std::chrono_literals;

TEST(PendingWaivers, CheckALaterGroupAfterTheRunningCheck) {
  const Id early = Id::hash_of("early");
  const Id late = Id::hash_of("late");
  PendingWaivers waivers;
  EXPECT_TRUE(waivers.request_check(early));
  EXPECT_FALSE(waivers.request_check(early));
  const std::set<Id> groups = waivers.begin_check();
  waivers.request_check(late);
  EXPECT_FALSE(waivers.needs_check());

  int decided = 0;
  waivers.finish_check(groups, [&](const Id& group) {
    ++decided;
    EXPECT_TRUE(waivers.is_checked(group));
    EXPECT_FALSE(waivers.is_checked(late));
  });
  EXPECT_EQ(decided, 1);
  EXPECT_FALSE(waivers.is_checked(early));
  EXPECT_TRUE(waivers.needs_check());
}

TEST(PendingWaivers, ReturnTheirRetriesOnceWhenDue) {
  PendingWaivers waivers;
  waivers.add_retry(Id::hash_of("group"));
  waivers.set_retry_at(MonoTime() + 2s);
  EXPECT_TRUE(waivers.take_retries(MonoTime() + 1s).empty());
  EXPECT_EQ(waivers.take_retries(MonoTime() + 2s).size(), 1U);
  EXPECT_TRUE(waivers.retry_at() == never);
}

}  // namespace
}  // namespace canopy::interest
