#include "base/peer.hpp"

#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "base/random.hpp"

namespace canopy {
namespace {

PeerDescriptor peer(const std::string& name, std::uint64_t incarnation = 1) {
  return {.id = Id::hash_of(name),
          .incarnation = incarnation,
          .name = name,
          .addresses = {{"127.0.0.1", 7400}},
          .roles = role::storage,
          .zone = "a"};
}

TEST(PeerTable, KnowsWhichHandlesShareAnId) {
  PeerTable table;
  const PeerRef first = table.intern(peer("one"));
  EXPECT_FALSE(table.shares_id(table.intern(peer("one"))));
  const PeerRef restarted = table.intern(peer("one", 2));
  EXPECT_TRUE(table.shares_id(first));
  EXPECT_TRUE(table.shares_id(restarted));
  EXPECT_TRUE(table.is_superseded(first));
  EXPECT_FALSE(table.is_superseded(restarted));
}

TEST(PeerTable, InternsEqualDescriptorsOnce) {
  PeerTable table;
  const PeerRef first = table.intern(peer("one"));
  EXPECT_EQ(table.intern(peer("one")), first);
  EXPECT_NE(table.intern(peer("two")), first);
  EXPECT_EQ(table.size(), 2U);
  EXPECT_EQ(table[first], peer("one"));
  EXPECT_EQ(table.id(first), Id::hash_of("one"));
}

TEST(PeerTable, AnyOtherDescriptorOfTheSameIdIsAnotherPeerRef) {
  PeerTable table;
  const PeerRef first = table.intern(peer("one"));
  PeerDescriptor moved = peer("one");
  moved.addresses[0].port = 7401;
  PeerDescriptor rezoned = peer("one");
  rezoned.zone = "b";
  EXPECT_NE(table.intern(moved), first);
  EXPECT_NE(table.intern(rezoned), first);
  EXPECT_NE(table.intern(peer("one", 2)), first);
  EXPECT_EQ(table.size(), 4U);
}

TEST(PeerTable, FindsTheLatestIncarnation) {
  PeerTable table;
  EXPECT_FALSE(table.find(Id::hash_of("one")));
  table.intern(peer("one", 2));
  const PeerRef latest = table.intern(peer("one", 3));
  table.intern(peer("one", 1));
  EXPECT_EQ(table.find(Id::hash_of("one")), latest);
}

TEST(PeerTable, OfTheSameIncarnationTheLargestHandleIsFound) {
  PeerTable table;
  PeerDescriptor descriptor = peer("one");
  PeerRef last;
  for (std::uint16_t port = 1; port <= 5; ++port) {
    descriptor.addresses[0].port = port;
    last = table.intern(descriptor);
  }
  EXPECT_EQ(table.find(descriptor.id), last);
}

TEST(PeerTable, ADescriptorStaysWhereItIsWhileOthersCome) {
  PeerTable table;
  const PeerDescriptor& first = table[table.intern(peer("one"))];
  for (int i = 0; i < 1000; ++i) table.intern(peer("other-" + std::to_string(i)));
  EXPECT_EQ(first, peer("one"));
}

TEST(PeerTable, AHandleNeverNamesAnotherPeerAndTheTableStaysBounded) {
  PeerTable table(64);
  Random random(7);
  std::vector<std::pair<PeerRef, PeerDescriptor>> given;
  for (std::uint64_t start = 1; start <= 100'000; ++start) {
    const PeerDescriptor descriptor = peer("peer-" + std::to_string(random.below(200)), start);
    const PeerRef ref = table.intern(descriptor);
    ASSERT_TRUE(given.empty() || given.back().first < ref);
    given.emplace_back(ref, descriptor);
    ASSERT_LE(table.size(), 64U);
    ASSERT_EQ(table.find(descriptor.id), ref);
    const auto& [earlier, expected] = given[start - 1 - random.below(std::min(start, 150UL))];
    if (table.contains(earlier)) {
      ASSERT_EQ(table[earlier], expected);
    } else {
      ASSERT_EQ(table.id(earlier), Id());
      ASSERT_TRUE(table[earlier].addresses.empty() && table.is_superseded(earlier));
    }
  }
  EXPECT_LT(given.back().first.index(), 400'000U);
}

TEST(PeerTable, RestartsAndTransientPeersDoNotDisplaceAnIdlePeer) {
  PeerTable table(16);
  const PeerRef idle = table.intern(peer("idle"));
  for (std::uint64_t start = 1; start <= 1000; ++start) {
    table.intern(peer("restarting", start));
    PeerDescriptor visitor = peer("visitor-" + std::to_string(start));
    visitor.roles = role::transient;
    table.intern(visitor);
  }
  EXPECT_EQ(table[idle], peer("idle"));
}

TEST(PeerTable, ReplacedHostsDoNotDisplaceAPeerThatIsPinnedOrInUse) {
  PeerTable table(16);
  const PeerRef pinned = table.intern(peer("pinned"));
  const PeerRef unpinned = table.intern(peer("unpinned"));
  const PeerRef used = table.intern(peer("used"));
  table.pin(pinned);
  table.pin(unpinned);
  table.unpin(unpinned);
  for (int host = 0; host < 1000; ++host) {
    table.intern(peer("host-" + std::to_string(host)));
    ASSERT_EQ(table.id(used), Id::hash_of("used"));
  }
  EXPECT_EQ(table[pinned], peer("pinned"));
  EXPECT_FALSE(table.contains(unpinned));
  const PeerRef returned = table.intern(peer("unpinned"));
  EXPECT_NE(returned, unpinned);
  EXPECT_TRUE(table.shares_id(returned));
}

TEST(PeerTableDeathTest, AnEmptyHandleIsNotLookedUp) {
  PeerTable table;
  table.intern(peer("one"));
  EXPECT_DEATH(table[PeerRef()], "assertion failed");
}

}  // namespace
}  // namespace canopy
