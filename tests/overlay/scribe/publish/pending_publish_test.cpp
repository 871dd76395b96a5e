#include "overlay/scribe/publish/pending_publish.hpp"

#include <gtest/gtest.h>

namespace canopy::scribe {
namespace {

TEST(PendingPublish, KeepsTheRootsAnswerOnlyWhileItIsPlaced) {
  PendingPublish publish;
  change_stage(publish, PublishStage::in_flight);
  EXPECT_TRUE(is_in_window(publish));
  change_stage(publish, PublishStage::placed);
  publish.placement = wire::PublishAck{};
  change_stage(publish, PublishStage::rerouted);
  EXPECT_TRUE(is_placed(publish));
  EXPECT_TRUE(publish.placement.has_value());
  change_stage(publish, PublishStage::orphaned);
  EXPECT_FALSE(is_placed(publish));
  EXPECT_FALSE(publish.placement.has_value());
}

TEST(PendingPublish, AnOrphanCanBePlacedAgainButStaysOutsideTheWindow) {
  PendingPublish publish;
  EXPECT_FALSE(may_change_stage(publish, PublishStage::placed));
  for (const auto stage : {PublishStage::in_flight, PublishStage::placed, PublishStage::orphaned})
    change_stage(publish, stage);
  EXPECT_TRUE(may_change_stage(publish, PublishStage::placed));
  EXPECT_FALSE(may_change_stage(publish, PublishStage::in_flight));
  EXPECT_FALSE(may_change_stage(publish, PublishStage::parked));
}

}  // namespace
}  // namespace canopy::scribe
