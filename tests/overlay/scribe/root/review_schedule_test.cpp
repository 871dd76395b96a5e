#include "overlay/scribe/root/review_schedule.hpp"

#include <gtest/gtest.h>

#include "overlay/scribe/cast.hpp"
#include "overlay/scribe/common/chores.hpp"

namespace canopy::scribe {
namespace {

using namespace std::chrono_literals;

RootRegistry::Map records_to_review(std::size_t count) {
  RootRegistry::Map records;
  for (std::size_t n = 0; n < count; ++n) records.try_emplace(Id::hash_of(std::to_string(n)));
  return records;
}

TEST(ReviewSchedule, AReviewEndsWithItsLastSliceAndOnlyThenTheNextIsDue) {
  const RootRegistry::Map records = records_to_review(slice_items_max + 1);
  ReviewSchedule reviews;
  EXPECT_EQ(reviews.next_deadline(start), never);
  reviews.set_next_review(start);
  reviews.begin_review();
  const std::vector<Id> first = reviews.take_slice(records);
  EXPECT_EQ(first.size(), slice_items_max);
  EXPECT_TRUE(reviews.is_slice_due(start));
  EXPECT_FALSE(reviews.is_review_due(start));
  const std::vector<Id> second = reviews.take_slice(records);
  ASSERT_EQ(second.size(), 1u);
  EXPECT_TRUE(first.back() < second.front());
  EXPECT_FALSE(reviews.is_under_way());
  EXPECT_TRUE(reviews.is_review_due(start));
}

TEST(ReviewSchedule, APausedReviewContinuesEvenIfItsNextRecordHasGone) {
  RootRegistry::Map records = records_to_review(3);
  ReviewSchedule reviews;
  reviews.begin_review();
  const std::vector<Id> ids = reviews.take_slice(records);
  reviews.pause_at(ids[1], start);
  EXPECT_FALSE(reviews.is_slice_due(start));
  EXPECT_EQ(reviews.next_deadline(start), start + ReviewSchedule::pause);
  EXPECT_TRUE(reviews.is_slice_due(start + ReviewSchedule::pause));
  records.erase(ids[1]);
  EXPECT_EQ(reviews.take_slice(records), std::vector<Id>{ids[2]});
}

TEST(ReviewSchedule, ManyRecordsAreReviewedLessOften) {
  EXPECT_EQ(ReviewSchedule::interval(1000, 1s), 1s);
  EXPECT_EQ(ReviewSchedule::interval(100'000, 1s), 4s);
}

}  // namespace
}  // namespace canopy::scribe
