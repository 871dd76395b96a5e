#include "gateway/bridges/waiting_bridges.hpp"

#include <gtest/gtest.h>

#include <canopy/error.hpp>

namespace canopy::detail {
namespace {

class WaitingBridgesTest : public testing::Test {
 protected:
  void put_messages(std::uint64_t count) {
    Backlog backlog;
    for (std::uint64_t sequence = 1; sequence <= count; ++sequence)
      backlog.received.emplace_back().id.sequence = sequence;
    waiting.put(std::move(backlog));
  }
  WaitingBridges::Ticket start_request() { return waiting.start_requests().at(0); }
  // The number of the first message in the next part, or 0 if no part follows.
  std::uint64_t answer(const WaitingBridges::Ticket& ticket, boost::system::error_code error = {}) {
    const auto part = waiting.answered(ticket, error);
    return part ? part->multicasts.at(0).id.sequence : 0;
  }

  WaitingBridges waiting{"cluster", nullptr};
};

TEST_F(WaitingBridgesTest, RepeatsOnlyThePartThatHasFailed) {
  put_messages(part_messages_max + 1);
  const auto ticket = start_request();
  EXPECT_EQ(answer(ticket, errc::unavailable), 0U);
  EXPECT_EQ(answer(start_request()), 1U);
  EXPECT_TRUE(waiting.start_requests().empty()) << "a part is under way";
  EXPECT_EQ(answer(ticket), part_messages_max + 1);
  EXPECT_EQ(answer(ticket, errc::unavailable), 0U);
  EXPECT_EQ(answer(start_request()), part_messages_max + 1);
  EXPECT_EQ(answer(ticket), 0U);
  EXPECT_TRUE(waiting.start_requests().empty());
}

TEST_F(WaitingBridgesTest, DropsTheBacklogOfADeletedQueueOrBridge) {
  for (const errc error : {errc::no_such_queue, errc::conflict}) {
    put_messages(1);
    EXPECT_EQ(answer(start_request(), error), 0U);
    EXPECT_TRUE(waiting.start_requests().empty());
  }
}

TEST_F(WaitingBridgesTest, KeepsEveryBacklogThatNoBridgeCanTakeOver) {
  put_messages(1);
  put_messages(2);
  EXPECT_FALSE(waiting.take({}));
  EXPECT_EQ(waiting.start_requests().size(), 2U);
}

}  // namespace
}  // namespace canopy::detail
