#include "overlay/scribe/request/search_rounds.hpp"

#include <gtest/gtest.h>

#include "overlay/scribe/cast.hpp"

namespace canopy::scribe {
namespace {

using namespace std::chrono_literals;

TEST(SearchRounds, ARoundHasOneSearchForEachSharer) {
  SearchRounds rounds(start);
  rounds.note_search(start);
  EXPECT_FALSE(rounds.is_open());
  rounds.note_invitation(1, 2, start, start + 1ms);
  EXPECT_TRUE(rounds.is_open());
  rounds.note_search(start + 1ms);
  EXPECT_FALSE(rounds.is_open());
  EXPECT_FALSE(rounds.is_next_due(start + 32ms));
  EXPECT_TRUE(rounds.is_next_due(start + 33ms));
  rounds.begin_round();
  EXPECT_TRUE(rounds.is_open());
}

TEST(SearchRounds, TheIntervalFollowsTheSearchTime) {
  const auto interval_for = [](Duration search_time) {
    SearchRounds rounds(start);
    rounds.note_invitation(1, 1, start, start + search_time);
    return rounds.interval();
  };
  EXPECT_EQ(interval_for(100us), 20ms);
  EXPECT_EQ(interval_for(10ms), 320ms);
  EXPECT_EQ(interval_for(100ms), 2s);
  EXPECT_EQ(interval_for(250ms), 4s);
  EXPECT_EQ(interval_for(1s), 10s);
}

TEST(SearchRounds, AReleasedSearchPausesTheRoundsUntilItIsAnsweredOrExpires) {
  SearchRounds rounds(start);
  rounds.release(1, start);
  EXPECT_FALSE(rounds.is_open());
  EXPECT_FALSE(rounds.is_conclusive());
  rounds.note_invitation(1, 1, std::nullopt, start + 50ms);
  EXPECT_EQ(rounds.search_time(), 50ms);
  EXPECT_TRUE(rounds.is_open());
  EXPECT_TRUE(rounds.is_conclusive());

  rounds.release(2, start);
  rounds.expire_released(start + 4s, 5s);
  EXPECT_TRUE(rounds.is_released(2));
  rounds.expire_released(start + 5s, 5s);
  EXPECT_TRUE(rounds.is_open());
}

}  // namespace
}  // namespace canopy::scribe
