#include "overlay/scribe/publish/publish_outcome.hpp"

#include <gtest/gtest.h>

namespace canopy::scribe {
namespace {

class PublishOutcomeTest : public testing::Test {
 protected:
  void SetUp() override { publish.message = {.id = {{}, 1, 12}, .count = 3}; }

  PendingPublish publish;
};

TEST_F(PublishOutcomeTest, NamesTheFirstMessageAndOnlyConsecutivePositions) {
  const PublishOutcome whole = outcome_of(publish, {.epoch = 7, .sequence = 30, .count = 3});
  EXPECT_EQ(whole.id.sequence, 10U);
  EXPECT_EQ(whole.epoch, 7U);
  EXPECT_EQ(whole.sequence, 28U);
  EXPECT_EQ(outcome_of(publish, {.epoch = 7, .sequence = 30, .count = 1}).epoch, 0U);
}

TEST_F(PublishOutcomeTest, AStoredMessageSucceedsWithoutItsMulticast) {
  publish.message.stored = {2, 50};
  const PublishOutcome outcome = outcome_of(publish, failure_ack(errc::timed_out));
  EXPECT_FALSE(outcome.error);
  EXPECT_TRUE(outcome.persisted);
  EXPECT_TRUE(outcome.only_stored);
  EXPECT_EQ(outcome.sequence, 48U);
}

TEST_F(PublishOutcomeTest, AStoredMessageFailsIfItsGroupWasDeleted) {
  publish.message.stored = {2, 50};
  const PublishOutcome outcome = outcome_of(publish, {.deleted = true});
  EXPECT_TRUE(outcome.error == errc::no_such_group);
  EXPECT_FALSE(outcome.persisted);
}

TEST_F(PublishOutcomeTest, AnIncompleteReachCountsAMissingSubtree) {
  publish.message.ack = wire::AckMode::members;
  EXPECT_EQ(outcome_of(publish, {}).reach.more, 1U);
  EXPECT_EQ(outcome_of(publish, {.reach = {.complete = true}}).reach.more, 0U);
}

}  // namespace
}  // namespace canopy::scribe
