#include "overlay/peer/subscriptions/pending_presence.hpp"

#include <gtest/gtest.h>

namespace canopy::detail {
namespace {

Presence presence_after_join(std::uint64_t members, const std::string& name) {
  return {members, true, {MemberName{Key{}, name}}, {}, 0, 0};
}

TEST(PendingPresence, TheFirstEventHasOnlyTheLatestNumber) {
  PendingPresence presence;
  presence.add(presence_after_join(1, "a"));
  presence.add(presence_after_join(2, "b"));
  const Presence first = presence.take();
  EXPECT_EQ(first.members, 2U);
  EXPECT_TRUE(first.joined.empty());
  EXPECT_TRUE(presence.empty());
}

TEST(PendingPresence, LaterEventsAreMergedWithTheirNames) {
  PendingPresence presence;
  presence.add(presence_after_join(1, "a"));
  presence.take();
  presence.add(presence_after_join(2, "b"));
  presence.add(presence_after_join(3, "c"));
  const Presence merged = presence.take();
  EXPECT_EQ(merged.members, 3U);
  EXPECT_EQ(merged.joined.size(), 2U);
}

}  // namespace
}  // namespace canopy::detail
