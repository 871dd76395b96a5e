#include "overlay/scribe/root/orphan_wait.hpp"

#include <gtest/gtest.h>

#include "overlay/scribe/cast.hpp"

namespace canopy::scribe {
namespace {

using namespace std::chrono_literals;

TEST(OrphanWait, IsShortOnlyAfterARecentlyBrokenLink) {
  OrphanWait orphans;
  orphans.link_broke(ann, start);
  orphans.link_broke(bob, start);
  EXPECT_EQ(orphans.peer_failed(cid, start + 1s, 1s), 1250ms);
  EXPECT_EQ(orphans.peer_failed(ann, start + 3s, 1s), 250ms);
  EXPECT_EQ(orphans.peer_failed(bob, start + 4s, 1s), 1250ms);
}

TEST(OrphanWait, ALaterFailureNeverShortensIt) {
  OrphanWait orphans;
  EXPECT_LT(orphans.until(), start);
  orphans.extend_to(start + 2s);
  orphans.extend_to(start + 1s);
  EXPECT_EQ(orphans.until(), start + 2s);
}

}  // namespace
}  // namespace canopy::scribe
