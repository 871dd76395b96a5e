#include "overlay/interest/sent_updates.hpp"

#include <gtest/gtest.h>

namespace canopy::interest {
namespace {

using namespace std::chrono_literals;

class RepeatedUpdate : public testing::Test {
 protected:
  RepeatedUpdate() {
    std::vector<std::string> updates{change, reminder};
    sent.remove_repeats(updates, shared_result, {});
  }
  static std::string update(std::uint64_t previous, std::uint64_t version) {
    pb::Update made;
    made.set_previous(previous);
    made.set_version(version);
    return made.SerializeAsString();
  }

  const std::string change = update(1, 2);
  const std::string reminder = update(2, 2);
  const SentUpdates::SharedResult shared_result =
      std::make_shared<pb::Outcome::Result>(pb::Outcome::TAKEN);
  SentUpdates sent{10s};
  std::vector<std::string> again{change, reminder};
};

TEST_F(RepeatedUpdate, IsCompleteOnlyIfItsFirstRoundIs) {
  const SentUpdates::SharedResults earlier = sent.remove_repeats(again, nullptr, MonoTime() + 1s);
  EXPECT_EQ(again, std::vector{reminder});
  EXPECT_EQ(SentUpdates::combine(pb::Outcome::COMPLETE, earlier), pb::Outcome::INCOMPLETE);
  for (const auto result : {pb::Outcome::COMPLETE, pb::Outcome::INCOMPLETE, pb::Outcome::FAILED}) {
    *shared_result = result;
    EXPECT_EQ(SentUpdates::combine(pb::Outcome::COMPLETE, earlier), result);
  }
}

TEST_F(RepeatedUpdate, IsSentAgainIfItsRoundHasFailed) {
  *shared_result = pb::Outcome::FAILED;
  EXPECT_TRUE(sent.remove_repeats(again, nullptr, MonoTime() + 1s).empty());
  EXPECT_EQ(again.size(), 2U);
}

TEST_F(RepeatedUpdate, IsForgottenAfterItsLifetime) {
  EXPECT_TRUE(sent.remove_repeats(again, nullptr, MonoTime() + 11s).empty());
  EXPECT_EQ(again.size(), 2U);
}

}  // namespace
}  // namespace canopy::interest
