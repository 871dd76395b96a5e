#include "overlay/scribe/root/failed_roots.hpp"

#include <gtest/gtest.h>

#include "overlay/scribe/cast.hpp"

namespace canopy::scribe {
namespace {

using namespace std::chrono_literals;

class FailedRootsTest : public testing::Test {
 protected:
  FailedRootsTest() { failed.add(root, groups, start); }

  PeerRef peer(const char* name, std::uint64_t incarnation) {
    return peers.intern({.id = Id::hash_of(name), .incarnation = incarnation});
  }
  void review_after(Duration span) {
    failed.review(
        start + span, 10s, 30s, [this](PeerRef silent) { probed.push_back(silent); },
        [this](const std::vector<Id>& ids) { reported.push_back(ids); });
  }

  PeerTable peers;
  const PeerRef root = peer("root", 1);
  const std::vector<Id> groups = {Id::hash_of("prices")};
  FailedRoots failed;
  std::vector<PeerRef> probed;
  std::vector<std::vector<Id>> reported;
};

TEST_F(FailedRootsTest, ARootThatFailedNearTheEndOfAPartitionIsProbedAndThenReportedOnce) {
  failed.peer_returned(peer("other", 1), peers, start + 2s);
  review_after(9s);
  EXPECT_TRUE(probed.empty());
  review_after(10s);
  EXPECT_EQ(probed, std::vector<PeerRef>{root});
  EXPECT_TRUE(reported.empty());
  review_after(30s);
  review_after(31s);
  ASSERT_EQ(reported.size(), 1u);
  EXPECT_EQ(reported.front(), groups);
}

TEST_F(FailedRootsTest, AFailureLongAfterAPartitionIsForgotten) {
  failed.peer_returned(peer("other", 1), peers, start - 11s);
  review_after(10s);
  failed.peer_returned(peer("other", 1), peers, start + 11s);
  review_after(30s);
  EXPECT_TRUE(probed.empty());
  EXPECT_TRUE(reported.empty());
}

TEST_F(FailedRootsTest, ARestartOfTheRootEndsNoPartition) {
  failed.peer_returned(peer("root", 2), peers, start + 2s);
  review_after(30s);
  EXPECT_TRUE(reported.empty());
}

TEST_F(FailedRootsTest, ARootThatAnswersIsNotReported) {
  failed.peer_returned(peer("other", 1), peers, start + 2s);
  failed.note_alive(root);
  review_after(30s);
  EXPECT_TRUE(reported.empty());
}

}  // namespace
}  // namespace canopy::scribe
