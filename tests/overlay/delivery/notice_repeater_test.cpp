#include "overlay/delivery/notice_repeater.hpp"

#include <gtest/gtest.h>

namespace canopy::delivery {
namespace {

using namespace std::chrono_literals;

interest::pb::Overdue overdue_notice(std::uint64_t peer, std::uint64_t number, bool routes) {
  interest::pb::Overdue notice;
  notice.set_publisher(9);
  notice.set_peer(peer);
  notice.set_number(number);
  notice.set_routes(routes);
  notice.set_direct(!routes);
  return notice;
}

TEST(NoticeRepeater, RepeatsANoticeThreeTimesToItsOwnPeer) {
  NoticeRepeater repeater;
  repeater.add(overdue_notice(2, 1, true), {});
  EXPECT_TRUE(repeater.take_due(1, {}, 1s).empty());
  for (const auto time : {0s, 1s, 2s}) {
    EXPECT_EQ(repeater.take_due(2, MonoTime() + time, 1s).size(), 1U);
    EXPECT_TRUE(repeater.take_due(2, MonoTime() + time + 999ms, 1s).empty());
  }
  EXPECT_TRUE(repeater.empty());
}

TEST(NoticeRepeater, MergesTheNoticesOfOnePublisher) {
  NoticeRepeater repeater;
  repeater.add(overdue_notice(2, 5, true), {});
  repeater.add(overdue_notice(2, 4, false), {});
  const auto due = repeater.take_due(2, {}, 1s);
  ASSERT_EQ(due.size(), 1U);
  EXPECT_EQ(due[0].number(), 5U);
  EXPECT_TRUE(due[0].routes() && due[0].direct());
}

TEST(NoticeRepeater, ForgetsAPeerThatDoesNotReturn) {
  NoticeRepeater repeater;
  repeater.add(overdue_notice(2, 1, true), {});
  repeater.forget_old(MonoTime() + notice_lifetime);
  EXPECT_FALSE(repeater.empty());
  repeater.forget_old(MonoTime() + notice_lifetime + 1s);
  EXPECT_TRUE(repeater.empty());
}

}  // namespace
}  // namespace canopy::delivery
