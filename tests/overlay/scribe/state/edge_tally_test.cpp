#include "overlay/scribe/state/edge_tally.hpp"

#include <gtest/gtest.h>

#include "base/random.hpp"

namespace canopy::scribe {
namespace {

// Returns whether the parent learns of a new shortfall from one heartbeat in each direction.
bool exchange_heartbeats(EdgeTally& parent, EdgeTally& child) {
  child.compare_sent(parent.sent());
  return parent.compare_shortfalls(child.shortfalls());
}

TEST(EdgeTally, NoticesEachLossOnceAndNoDelay) {
  Random random(1);
  EdgeTally parent;
  EdgeTally child;
  for (int round = 0; round < 2000; ++round) {
    const auto count = static_cast<std::uint32_t>(1 + random.below(4000));
    const bool is_lost = random.chance(0.3);
    parent.count_sent(count);
    ASSERT_FALSE(exchange_heartbeats(parent, child));
    if (!is_lost) child.count_received(count);
    ASSERT_EQ(exchange_heartbeats(parent, child), is_lost);
    ASSERT_FALSE(exchange_heartbeats(parent, child));
  }
}

}  // namespace
}  // namespace canopy::scribe
