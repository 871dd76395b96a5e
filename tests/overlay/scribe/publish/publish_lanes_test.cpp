#include "overlay/scribe/publish/publish_lanes.hpp"

#include <gtest/gtest.h>

#include "support/batches.hpp"

namespace canopy::scribe {
namespace {

class PublishLanesTest : public testing::Test {
 protected:
  static PendingPublish batch_to(const Id& group, std::uint64_t last, std::uint32_t count = 1) {
    PendingPublish publish;
    publish.message = {.group = group,
                       .id = {{}, 1, last},
                       .body = numbered_batch(0, count, 100).body,
                       .count = count};
    return publish;
  }

  PendingPublish send(const Id& group, std::uint64_t last) {
    PublishLanes::Lane& lane = lanes.push(batch_to(group, last));
    PendingPublish publish = lanes.take_batch(lane);
    lanes.enter_window(lane, publish);
    return publish;
  }

  const Id red = Id::hash_of("red");
  const Id blue = Id::hash_of("blue");
  PublishLanes lanes;
};

TEST_F(PublishLanesTest, ABatchCanLeaveMessageByMessage) {
  PublishLanes::Lane& lane = lanes.push(batch_to(red, 3, 3));
  for (std::uint32_t offset = 0; offset < 3; ++offset) {
    EXPECT_EQ(lanes.queued_bytes(), memory_of(lane.queued.front()));
    const PendingPublish single = lanes.take_message(lane);
    EXPECT_EQ(single.offset, offset);
    EXPECT_EQ(single.message.id.sequence, offset + 1);
  }
  EXPECT_EQ(lanes.queued_bytes(), 0U);
}

TEST_F(PublishLanesTest, TheFollowersOfAResendStayAheadOfLaterPublishes) {
  lanes.push(batch_to(red, 9));
  std::list<PendingPublish> resent{batch_to(red, 1)};
  resent.front().followers = std::make_shared<std::deque<recovery::KeptBatch>>();
  resent.front().followers->push_back({.index = 2, .last_id = 2, .count = 1});
  PublishLanes::Lane& lane = lanes.merge(red, std::move(resent));
  for (const std::uint64_t sequence : {1U, 2U, 9U})
    EXPECT_EQ(lanes.take_batch(lane).message.id.sequence, sequence);
  EXPECT_EQ(lanes.queued_bytes(), 0U);
}

TEST_F(PublishLanesTest, RemovedPublishesLeaveTheBudget) {
  lanes.push(batch_to(red, 1));
  const PublishLanes::Lane& lane = lanes.push(batch_to(red, 2));
  std::vector<std::uint64_t> removed;
  lanes.remove_if(
      red, [](const PendingPublish& publish) { return publish.message.id.sequence == 1; },
      [&](const PendingPublish& publish) { removed.push_back(publish.message.id.sequence); });
  EXPECT_EQ(removed, std::vector<std::uint64_t>{1});
  EXPECT_EQ(lanes.queued_bytes(), memory_of(lane.queued.front()));
}

TEST_F(PublishLanesTest, AParkedPublishIsCountedOnceAndLeavesTheWindowOnce) {
  PendingPublish publish = send(red, 1);
  lanes.park(publish);
  lanes.park(publish);
  lanes.erase_if_idle(lanes.find(red));
  ASSERT_TRUE(lanes.contains(red));
  EXPECT_EQ(lanes.at(red).parked, 1U);

  lanes.leave_window(publish, PublishStage::placed);
  EXPECT_EQ(lanes.at(red).parked, 0U);
  EXPECT_EQ(lanes.at(red).bytes_in_flight, 0U);
  lanes.erase_if_idle(lanes.find(red));
  EXPECT_FALSE(lanes.contains(red));

  lanes.leave_window(publish, PublishStage::outside);
  EXPECT_EQ(lanes.take_reviews(), std::vector<Id>{red});
  EXPECT_FALSE(lanes.has_reviews());
}

TEST_F(PublishLanesTest, TheRootsWindowAndTheSharedBudgetBothLimitALane) {
  Config config;
  send(red, 1);
  const PublishLanes::Lane& lane = lanes.at(red);
  const std::size_t bytes = lane.bytes_in_flight;
  config.window_budget = 4 * bytes;
  EXPECT_TRUE(lanes.is_window_full(lane, bytes, config));
  EXPECT_FALSE(lanes.is_window_full(lane, bytes + 1, config));
  EXPECT_TRUE(lanes.dominates(lane));
  send(blue, 2);
  EXPECT_TRUE(lanes.is_window_full(lane, bytes + 1, config));
  EXPECT_FALSE(lanes.dominates(lane));
}

TEST_F(PublishLanesTest, LanesGetRoomInTheOrderInWhichTheyAskedForIt) {
  PublishTable table(1, 1000);
  table.add(1, batch_to(red, 1), never);
  for (const Id& group : {blue, red, blue})
    lanes.wait_for_room(group, lanes.push(batch_to(group, 2)));
  EXPECT_FALSE(lanes.take_turn_for_room(table));
  table.take(1);
  EXPECT_EQ(lanes.take_turn_for_room(table), blue);
  EXPECT_EQ(lanes.take_turn_for_room(table), red);
  EXPECT_FALSE(lanes.take_turn_for_room(table));
}

}  // namespace
}  // namespace canopy::scribe
