#include "overlay/node/bootstrap/gone_peers.hpp"

#include <gtest/gtest.h>

namespace canopy::node {
namespace {

class GonePeersTest : public ::testing::Test {
 protected:
  using Reason = GonePeer::Reason;

  static PeerDescriptor peer(const std::string& name) {
    return {.id = Id::hash_of(name), .name = name, .addresses = {{name, 7400}}};
  }
  static MonoTime hour(int count) { return MonoTime() + std::chrono::hours(count); }
  std::string names_at(MonoTime now) const {
    std::string names;
    for (const GonePeer& gone : gone_.list(now)) names += gone.peer.name;
    return names;
  }

  GonePeers gone_;
};

TEST_F(GonePeersTest, OnlyAFailureOutlastsADay) {
  gone_.add(peer("a"), Reason::left, hour(0));
  gone_.add(peer("b"), Reason::failed, hour(0));
  EXPECT_EQ(names_at(hour(24)), "ab");
  EXPECT_EQ(names_at(hour(10'000)), "b");
  gone_.returned(peer("b"));
  EXPECT_EQ(names_at(hour(10'000)), "");
}

TEST_F(GonePeersTest, APeerAtTheSameAddressReplacesAFailedOne) {
  gone_.add(peer("a"), Reason::failed, hour(0));
  PeerDescriptor successor = peer("b");
  gone_.returned(successor);
  EXPECT_EQ(names_at(hour(0)), "a");
  successor.addresses = peer("a").addresses;
  gone_.returned(successor);
  EXPECT_EQ(names_at(hour(0)), "");
}

TEST_F(GonePeersTest, ForgettingDoesNotCoverALaterFailure) {
  gone_.add(peer("a"), Reason::failed, hour(2));
  EXPECT_FALSE(gone_.forget(peer("a").id, hour(1)));
  EXPECT_FALSE(gone_.forget(peer("b").id, hour(3)));
  EXPECT_TRUE(gone_.forget(peer("a").id, hour(3)));
  EXPECT_TRUE(gone_.forget(peer("a").id, hour(20)));
  EXPECT_EQ(names_at(hour(28)), "");
}

TEST_F(GonePeersTest, DeparturesDoNotDisplaceAFailure) {
  gone_.add(peer("failed"), Reason::failed, hour(0));
  for (int i = 0; i < 200; ++i) gone_.add(peer(std::to_string(i)), Reason::left, hour(1));
  EXPECT_EQ(gone_.list(hour(1)).size(), GonePeers::size_max);
  EXPECT_EQ(gone_.list(hour(1)).front().peer.name, "failed");
}

TEST_F(GonePeersTest, FailedTransientPeersExpireAndDisplaceNoOtherFailure) {
  gone_.add(peer("daemon"), Reason::failed, hour(0));
  for (std::size_t i = 0; i < 10 * GonePeers::size_max; ++i) {
    PeerDescriptor program = peer(std::to_string(i));
    program.roles = role::transient;
    gone_.add(program, Reason::failed, hour(1));
  }
  EXPECT_EQ(gone_.list(hour(1) + std::chrono::minutes(5)).size(), GonePeers::size_max);
  EXPECT_EQ(names_at(hour(1) + std::chrono::minutes(6)), "daemon");
}

}  // namespace
}  // namespace canopy::node
