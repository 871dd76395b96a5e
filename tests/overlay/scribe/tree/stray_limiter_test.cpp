#include "overlay/scribe/tree/stray_limiter.hpp"

#include <gtest/gtest.h>

#include "overlay/scribe/cast.hpp"

namespace canopy::scribe {
namespace {

TEST(StrayLimiter, HoldsBackOnlyForTheSamePeerAndGroupWithinTheInterval) {
  const Id id = Id::hash_of("prices");
  StrayLimiter limiter;
  EXPECT_FALSE(limiter.was_just_answered(ann, id, start));
  limiter.note_answer(ann, id, start);
  EXPECT_TRUE(limiter.was_just_answered(ann, id, start + StrayLimiter::interval / 2));
  EXPECT_FALSE(limiter.was_just_answered(ann, id, start + StrayLimiter::interval));
  EXPECT_FALSE(limiter.was_just_answered(bob, id, start));
  EXPECT_FALSE(limiter.was_just_answered(ann, Id::hash_of("news"), start));
}

}  // namespace
}  // namespace canopy::scribe
