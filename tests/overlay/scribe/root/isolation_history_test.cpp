#include "overlay/scribe/root/isolation_history.hpp"

#include <gtest/gtest.h>

#include "overlay/scribe/cast.hpp"

namespace canopy::scribe {
namespace {

using namespace std::chrono_literals;

TEST(IsolationHistory, TwoRecentEvictionsCountAsOneCut) {
  IsolationHistory history;
  history.leaf_evicted(start);
  EXPECT_FALSE(history.take_recent_cut(start + 1s, 1s));
  history.leaf_evicted(start + 1s);
  EXPECT_TRUE(history.take_recent_cut(start + 1s, 1s));
  EXPECT_FALSE(history.take_recent_cut(start + 1s, 1s));
}

TEST(IsolationHistory, EvictionsFarApartAreNoCut) {
  IsolationHistory history;
  history.leaf_evicted(start);
  history.leaf_evicted(start + 2s);
  EXPECT_FALSE(history.take_recent_cut(start + 2s, 1s));
  EXPECT_EQ(history.last_eviction_at(), start + 2s);
}

TEST(IsolationHistory, KnowsWhetherAnIsolationHasJustEnded) {
  IsolationHistory history;
  EXPECT_FALSE(history.ended_within(3s, start));
  history.isolation_ended(start);
  EXPECT_TRUE(history.ended_within(3s, start + 2s));
  EXPECT_FALSE(history.ended_within(3s, start + 3s));
}

TEST(IsolationHistory, OnlyAReturnOrARecentEvictionShowsThatTheRingHasChanged) {
  IsolationHistory history;
  history.leaf_evicted(start - 2s);
  history.isolation_ended(start);
  EXPECT_FALSE(history.has_changed_ring(start - 1s, 1s));
  EXPECT_TRUE(history.has_changed_ring(start, 1s));
  history.leaf_evicted(start + 1s);
  EXPECT_TRUE(history.has_changed_ring(start - 1s, 1s));
}

}  // namespace
}  // namespace canopy::scribe
