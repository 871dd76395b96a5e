#include "overlay/peer/subscriptions/request_slots.hpp"

#include <vector>

#include <gtest/gtest.h>

namespace canopy::detail {
namespace {

class RequestSlotsTest : public testing::Test {
 protected:
  using Numbers = std::vector<std::uint64_t>;

  void hold(std::uint64_t number) {
    Message request;
    request.id.sequence = number;
    slots_.open();
    slots_.hold(std::move(request));
  }
  Numbers admit(std::size_t limit) {
    Numbers admitted;
    slots_.admit(limit, [&](const Message& request) {
      admitted.push_back(request.id.sequence);
      return true;
    });
    return admitted;
  }

  RequestSlots slots_;
};

TEST_F(RequestSlotsTest, EachReplyAdmitsTheOldestHeldRequest) {
  slots_.open();
  hold(1);
  hold(2);
  EXPECT_TRUE(admit(1).empty());
  slots_.close();
  EXPECT_EQ(admit(1), Numbers{1});
  EXPECT_TRUE(slots_.holds_any());
  slots_.close();
  EXPECT_EQ(admit(1), Numbers{2});
  EXPECT_FALSE(slots_.holds_any());
  EXPECT_EQ(slots_.open_count(), 1U);
}

TEST_F(RequestSlotsTest, ARequestThatTheQueueRefusesStaysHeld) {
  hold(1);
  EXPECT_FALSE(slots_.admit(1, [](const Message&) { return false; }));
  EXPECT_EQ(admit(1), Numbers{1});
}

TEST_F(RequestSlotsTest, TheNewestCanBeTakenBack) {
  hold(1);
  hold(2);
  EXPECT_EQ(slots_.newest()->id.sequence, 2U);
  slots_.drop_newest();
  slots_.drop_newest();
  EXPECT_EQ(slots_.newest(), nullptr);
  EXPECT_FALSE(slots_.holds_any());
}

}  // namespace
}  // namespace canopy::detail
