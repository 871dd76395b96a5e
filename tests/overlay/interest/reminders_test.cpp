#include "overlay/interest/reminders.hpp"

#include <gtest/gtest.h>

namespace canopy::interest {
namespace {

using namespace std::chrono_literals;

class OwnerReminders : public testing::Test {
 protected:
  // Sends the reminder that is due, as an owner in a large ring does.
  pb::Update send() {
    now = reminders.due();
    pb::Update update;
    const MonoTime ended_due = reminders.write(update, now, 1s, true);
    reminders.note_sent(now, ended_due, 1s);
    return update;
  }
  void give_up(std::uint64_t version) {
    reminders.note_given_up(version, now - 1s, now, 1s);
    reminders.schedule_soon(now, 1s);
  }

  MonoTime now = MonoTime() + 1h;
  Reminders reminders;
};

TEST_F(OwnerReminders, NameAnUnconfirmedChangeFourTimes) {
  give_up(7);
  for (int sent = 0; sent < 4; ++sent) {
    ASSERT_TRUE(reminders.due() != never);
    EXPECT_EQ(send().unconfirmed(), 7U);
  }
  EXPECT_TRUE(reminders.due() == never);
}

TEST_F(OwnerReminders, CountOnlyAPublishAfterTheWaitAsALoss) {
  give_up(7);
  EXPECT_TRUE(reminders.is_loss(7, now));
  EXPECT_FALSE(reminders.is_loss(7, now - 1ms));
  EXPECT_FALSE(reminders.is_loss(6, now));
}

TEST_F(OwnerReminders, AskForSuspicionsUntilOneIsALoss) {
  give_up(7);
  EXPECT_TRUE(send().wants_suspicions());
  reminders.ask_for_doubts();
  EXPECT_FALSE(send().wants_suspicions());
}

TEST_F(OwnerReminders, ListEndedFiltersOnlyEveryTwentyHeartbeats) {
  const MonoTime start = now;
  reminders.note_ended({"a.*", "ann"}, now);
  give_up(7);
  EXPECT_EQ(send().ended_size(), 1);
  for (int sent = 1; sent < 4; ++sent) EXPECT_EQ(send().ended_size(), 0);
  ASSERT_TRUE(reminders.due() == start + 20s);
  EXPECT_EQ(send().ended_size(), 1);
}

}  // namespace
}  // namespace canopy::interest
