// When the root's ledger explains a loss that the root's numbers show, and when it does not.
#include "overlay/scribe/recovery/doubt.hpp"

#include <gtest/gtest.h>

namespace canopy::scribe::recovery {
namespace {

class DoubtTest : public testing::Test {
 protected:
  using Verdict = Doubt::Verdict;

  DoubtTest() { doubt.begin(began); }

  Doubt::Finding review_after(Duration time) {
    return doubt.review(config, evidence, began + time);
  }

  const Config config = {};
  const MonoTime began = MonoTime{} + std::chrono::hours(1);
  Doubt doubt;
  Doubt::Evidence evidence = {.calm_at = began};
};

TEST_F(DoubtTest, StaysOpenUntilTheLedgerHasComeAndTheHolesAreClosed) {
  doubt.add(3, LossCause::peer_failure);
  EXPECT_EQ(review_after({}).verdict, Verdict::open);
  evidence.is_surveyed = true;
  evidence.has_holes = true;
  EXPECT_EQ(review_after({}).verdict, Verdict::open);
  evidence.has_holes = false;
  EXPECT_EQ(review_after({}).verdict, Verdict::explained);
}

TEST_F(DoubtTest, AGapWarnsOfAnUnknownLossAtOnceAndOnlyOnce) {
  doubt.add(0, LossCause::root_change);
  evidence.gap_at = began;
  const Doubt::Finding first = review_after({});
  EXPECT_EQ(first.verdict, Verdict::open);
  EXPECT_TRUE(first.warning == LossCause::root_change);
  evidence.is_surveyed = true;
  const Doubt::Finding second = review_after({});
  EXPECT_EQ(second.verdict, Verdict::unexplained);
  EXPECT_FALSE(second.warning);
  EXPECT_FALSE(doubt.take_losses().unknown);
}

TEST_F(DoubtTest, AGapFromBeforeTheJoinDoesNotCount) {
  doubt.add(0, LossCause::root_change);
  evidence.is_surveyed = true;
  evidence.gap_at = began - config.heartbeat_interval;
  evidence.owed_from = began;
  const Doubt::Finding finding = review_after({});
  EXPECT_EQ(finding.verdict, Verdict::explained);
  EXPECT_FALSE(finding.warning);
}

TEST_F(DoubtTest, ALedgerDoesNotExplainNumbersThatMayBeOlderThanItself) {
  doubt.add(3, LossCause::peer_failure);
  evidence.is_surveyed = true;
  evidence.calm_at = began - 2 * config.retention;
  EXPECT_EQ(review_after({}).verdict, Verdict::unexplained);
}

TEST_F(DoubtTest, ALedgerExplainsAChangeOfRootInAnIdleGroup) {
  doubt.add(0, LossCause::root_change);
  evidence.is_surveyed = true;
  evidence.calm_at = MonoTime::min();
  EXPECT_EQ(review_after({}).verdict, Verdict::explained);
}

TEST_F(DoubtTest, EndsWithoutALedgerAfterAnOutage) {
  doubt.add(3, LossCause::peer_failure);
  EXPECT_EQ(review_after(config.outage_max() / 2).verdict, Verdict::open);
  EXPECT_EQ(review_after(config.outage_max()).verdict, Verdict::unexplained);
}

TEST_F(DoubtTest, AFullLinkProlongsTheWaitUpToALimit) {
  doubt.add(3, LossCause::peer_failure);
  evidence.is_delayed = true;
  const Duration limit = delayed_heartbeats_max * config.heartbeat_interval;
  EXPECT_EQ(review_after(limit - config.heartbeat_interval).verdict, Verdict::open);
  EXPECT_EQ(review_after(limit + config.outage_max()).verdict, Verdict::unexplained);
}

TEST_F(DoubtTest, AddsUpItsLossesAndReturnsThemOnce) {
  doubt.add(3, LossCause::peer_failure);
  doubt.add(0, LossCause::root_change);
  doubt.add(4, LossCause::congestion);
  const Doubt::Losses losses = doubt.take_losses();
  EXPECT_EQ(losses.missing, 7U);
  EXPECT_EQ(losses.missing_cause, LossCause::congestion);
  EXPECT_TRUE(losses.unknown == LossCause::root_change);
  const Doubt::Losses rest = doubt.take_losses();
  EXPECT_EQ(rest.missing, 0U);
  EXPECT_FALSE(rest.unknown);
}

}  // namespace
}  // namespace canopy::scribe::recovery
