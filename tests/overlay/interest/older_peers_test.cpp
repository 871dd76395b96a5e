#include "overlay/interest/older_peers.hpp"

#include <gtest/gtest.h>

namespace canopy::interest {
namespace {

using namespace std::chrono_literals;

TEST(OlderPeers, CountForAWhileAfterTheLastHasGone) {
  OlderPeers older(4);
  EXPECT_TRUE(older.lacks_feature(3));
  EXPECT_FALSE(older.lacks_feature(7));
  older.add(PeerRef(1));
  older.add(PeerRef(2));
  EXPECT_FALSE(older.remove(PeerRef(1)));
  EXPECT_TRUE(older.remove(PeerRef(2)));
  EXPECT_FALSE(older.remove(PeerRef(2)));
  older.remember_until(MonoTime() + 10s);
  older.expire(MonoTime() + 9s);
  EXPECT_TRUE(older.any());
  older.expire(MonoTime() + 10s);
  EXPECT_FALSE(older.any());
}

}  // namespace
}  // namespace canopy::interest
