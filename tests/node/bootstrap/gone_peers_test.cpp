#include "node/bootstrap/gone_peers.hpp"

#include <gtest/gtest.h>

#include "base/random.hpp"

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

// The view of a peer that has just joined five others. Peers are numbered in the order of starting.
class TurnoverView {
 public:
  explicit TurnoverView(std::uint64_t others = 5) : next_(others + 1) {
    for (std::uint64_t number = 0; number < others; ++number) ring_.push_back(numbered(number));
    gone.arrived(numbered(others), now);
    report();
  }
  void start() {
    ring_.push_back(numbered(next_++));
    report();
    gone.arrived(ring_.back(), now);
  }
  // Ends the oldest neighbour.
  void end(GonePeer::Reason reason = GonePeer::Reason::failed, bool stores = false) {
    const PeerDescriptor peer = ring_.front();
    gone.set_stores(peer.id, stores);
    ring_.erase(ring_.begin());
    report();
    gone.add(peer, reason, now);
  }
  auto listed() const { return std::ranges::count_if(gone.list(now), &GonePeer::is_listed); }
  bool suspects_split() const {
    return std::ranges::any_of(gone.list(now), [](const GonePeer& one) {
      return one.reason == GonePeer::Reason::failed && !one.replaced;
    });
  }

  GonePeers gone;
  MonoTime now;

 private:
  static PeerDescriptor numbered(std::uint64_t number) {
    const std::string name = std::to_string(number);
    return {Id::hash_of(name), number, name, {{name, 7400}}};
  }
  void report() {
    std::set<Id> ids;
    for (const PeerDescriptor& peer : ring_) ids.insert(peer.id);
    gone.set_neighbors(ids, ids.size() >= 16, now);
  }

  std::vector<PeerDescriptor> ring_;
  std::uint64_t next_;
};

TEST_F(GonePeersTest, OnlyPeersWithDataAreRemembered) {
  for (const bool stores : {false, true}) {
    TurnoverView view;
    view.end(Reason::left, stores);
    EXPECT_EQ(view.listed(), stores ? 1 : 0);
    view.end(Reason::failed, stores);
    EXPECT_EQ(view.listed(), stores ? 2 : 1);
    view.now += std::chrono::minutes(6);
    EXPECT_EQ(view.listed(), stores ? 2 : 0);
  }
}

TEST_F(GonePeersTest, ASideWithoutAMajorityNeverForgetsASplit) {
  for (int lost = 1; lost <= 5; ++lost) {
    TurnoverView view;
    view.now = hour(1);
    for (int count = 0; count < lost; ++count) view.end();
    EXPECT_TRUE(view.suspects_split());
    view.now = hour(1000);
    EXPECT_EQ(view.suspects_split(), lost >= 3) << lost;
  }
}

TEST_F(GonePeersTest, NewcomersThatFailTogetherReplaceNobody) {
  TurnoverView view(0);
  for (int count = 0; count < 3; ++count) view.start();
  for (int count = 0; count < 3; ++count) view.end();
  EXPECT_EQ(std::ranges::count_if(view.gone.list(view.now), is_vacancy), 3);
}

TEST_F(GonePeersTest, ALargeRingSuspectsASplitAfterManyFailuresAtOnce) {
  TurnoverView view(16);
  for (int lost = 1; lost <= 8; ++lost) {
    view.end();
    view.start();
    EXPECT_EQ(view.suspects_split(), lost >= 4) << lost;
  }
}

TEST_F(GonePeersTest, ReplacementsInAnyOrderAreNoSplitAndHideNone) {
  for (std::uint64_t seed = 0; seed < 200; ++seed) {
    SCOPED_TRACE(seed);
    Random random(seed);
    TurnoverView view;
    const std::uint64_t pause_ms_max = random.chance(0.5) ? 300 : 20'000;
    const auto replace = [&] {
      const bool starts_first = random.chance(0.5);
      for (const bool starts : {starts_first, !starts_first}) {
        view.now += std::chrono::milliseconds(random.below(pause_ms_max));
        starts ? view.start() : view.end(random.chance(0.5) ? Reason::left : Reason::failed);
      }
    };
    view.end();
    for (auto count = random.below(100); count > 0; --count) {
      replace();
      ASSERT_FALSE(view.suspects_split());
    }
    view.now += std::chrono::seconds(6);
    view.end();
    view.end();
    ASSERT_TRUE(view.suspects_split());
  }
}

}  // namespace
}  // namespace canopy::node
