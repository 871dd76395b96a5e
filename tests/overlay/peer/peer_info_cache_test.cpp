#include "overlay/peer/common/peer_info_cache.hpp"

#include <gtest/gtest.h>

namespace canopy::node {
namespace {

TEST(PeerInfoCache, RepeatedResultsShareADescription) {
  PeerTable peers;
  const PeerRef peer = peers.intern({.name = "a"});
  PeerInfoCache cache;
  const std::shared_ptr<const PeerInfo> first = cache.get(peers, peer);
  EXPECT_EQ(first->name, "a");
  EXPECT_EQ(cache.get(peers, peer), first);
}

TEST(PeerInfoCache, ItAgreesWithATableThatForgetsPeers) {
  PeerTable peers(4);
  PeerInfoCache cache;
  std::vector<PeerRef> known;
  for (std::uint64_t number = 0; number < 100; ++number) {
    known.push_back(peers.intern({.incarnation = number, .name = std::to_string(number)}));
    for (const PeerRef peer : known) ASSERT_EQ(cache.get(peers, peer)->name, peers[peer].name);
  }
}

}  // namespace
}  // namespace canopy::node
