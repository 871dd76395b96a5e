#include "overlay/scribe/request/open_searches.hpp"

#include <gtest/gtest.h>

#include "overlay/scribe/cast.hpp"

namespace canopy::scribe {
namespace {

OpenSearches::Search& open_search(OpenSearches& searches, std::uint64_t sequence) {
  AnycastRun run;
  run.first = sequence;
  return searches.add(std::move(run));
}

TEST(OpenSearches, ASearchIsAwaitedOnlyOnce) {
  OpenSearches searches;
  OpenSearches::Search& search = open_search(searches, 1);
  searches.note_launch(search, start);
  EXPECT_TRUE(searches.awaits_any());
  searches.note_refusal(search);
  searches.stop_awaiting(search);
  EXPECT_EQ(search.stage, OpenSearches::Stage::refused);
  searches.note_launch(search, start);
  EXPECT_EQ(search.stage, OpenSearches::Stage::unawaited);
  EXPECT_FALSE(searches.awaits_any());

  open_search(searches, 2);
  EXPECT_EQ(searches.remove(searches.find(1)).first, 1U);
  EXPECT_TRUE(searches.awaits_any());
  searches.remove(searches.find(2));
  EXPECT_FALSE(searches.awaits_any());
}

TEST(OpenSearches, TheWindowLimitsTheAwaitedSearches) {
  OpenSearches searches;
  open_search(searches, 1);
  EXPECT_FALSE(searches.has_room(1));
  EXPECT_TRUE(searches.has_room(2));
  searches.grow_window();
  EXPECT_TRUE(searches.has_room(1));
  searches.reset_window();
  EXPECT_FALSE(searches.has_room(1));
}

TEST(OpenSearches, TurnsAreConsecutiveWhateverOtherGroupsDo) {
  OpenSearches searches;
  searches.take_turn(open_search(searches, 1), 10);
  OpenSearches::Search& second = open_search(searches, 2);
  searches.take_turn(second, 17);
  searches.renew_attempt(second);
  EXPECT_EQ(second.balance.turn, 11U);
  EXPECT_EQ(second.balance.attempt, 3U);
}

}  // namespace
}  // namespace canopy::scribe
