#include "overlay/peer/subscriptions/event_lanes.hpp"

#include <vector>

#include <gtest/gtest.h>

namespace canopy::detail {
namespace {

class EventLanesTest : public testing::Test {
 protected:
  using Numbers = std::vector<std::uint64_t>;

  void add(EventLanes::Lane& lane, Event event) {
    lane.push({std::move(event), 0, lanes_.next_number()});
  }
  Numbers take_all() {
    Numbers numbers;
    while (!lanes_.empty()) numbers.push_back(lanes_.oldest_lane().pop().number);
    return numbers;
  }

  EventLanes lanes_;
};

TEST_F(EventLanesTest, EventsLeaveInTheOrderOfArrival) {
  add(lanes_.kept(), NoLast{});
  add(lanes_.droppable(), Message{});
  add(lanes_.droppable(), Message{});
  add(lanes_.kept(), NoLast{});
  EXPECT_EQ(take_all(), (Numbers{1, 2, 3, 4}));
}

TEST_F(EventLanesTest, ExtractionKeepsTheOrderAndTheLanesOfTheRest) {
  add(lanes_.kept(), Message{});
  add(lanes_.droppable(), Gap{});
  add(lanes_.droppable(), Message{});
  add(lanes_.kept(), NoLast{});
  Numbers extracted;
  lanes_.extract_if([](const Event& event) { return std::holds_alternative<Message>(event); },
                    [&](const QueuedEvent& queued) { extracted.push_back(queued.number); });
  EXPECT_EQ(extracted, (Numbers{1, 3}));
  EXPECT_EQ(lanes_.kept_size(), 1U);
  EXPECT_EQ(take_all(), (Numbers{2, 4}));
}

TEST_F(EventLanesTest, LossesCanBeTakenAheadOfEarlierMessages) {
  add(lanes_.droppable(), Message{});
  add(lanes_.droppable(), Lost{});
  add(lanes_.droppable(), Message{});
  Numbers extracted;
  lanes_.extract_losses([&](const QueuedEvent& queued) { extracted.push_back(queued.number); });
  EXPECT_EQ(extracted, (Numbers{2}));
  EXPECT_EQ(take_all(), (Numbers{1, 3}));
}

TEST_F(EventLanesTest, NumbersDoNotRepeatAfterEverythingWasRemoved) {
  add(lanes_.droppable(), Message{});
  EXPECT_EQ(lanes_.extract_all().droppable.size(), 1U);
  EXPECT_TRUE(lanes_.empty());
  EXPECT_EQ(lanes_.next_number(), 2U);
}

}  // namespace
}  // namespace canopy::detail
