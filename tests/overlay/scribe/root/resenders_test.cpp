#include "overlay/scribe/root/resenders.hpp"

#include <gtest/gtest.h>

#include "overlay/scribe/cast.hpp"

namespace canopy::scribe {
namespace {

using namespace std::chrono_literals;

class ResendersTest : public testing::Test {
 protected:
  ResendersTest() {
    for (const Id& id : groups) resenders.watch(ann, id, start);
  }

  void review_after(Duration span) {
    resenders.review(
        start + span, 30s, [this](PeerRef peer) { probed.push_back(peer); },
        [this](const std::vector<Id>& ids) { reported.push_back(ids); });
  }

  const std::vector<Id> groups = {Id::hash_of("prices"), Id::hash_of("news")};
  Resenders resenders;
  std::vector<PeerRef> probed;
  std::vector<std::vector<Id>> reported;
};

TEST_F(ResendersTest, TheGroupsOfAPeerThatFallsSilentAreReportedOnce) {
  resenders.on_reply(ann, true, start + 20s);
  review_after(49s);
  EXPECT_EQ(probed, std::vector<PeerRef>{ann});
  EXPECT_TRUE(reported.empty());
  review_after(50s);
  review_after(51s);
  ASSERT_EQ(reported.size(), 1u);
  EXPECT_EQ(reported.front(), groups);
}

TEST_F(ResendersTest, APeerThatHasFinishedIsNotWatchedAgainAfterALateReply) {
  resenders.on_reply(ann, false, start + 1s);
  resenders.on_reply(ann, true, start + 2s);
  review_after(3s);
  review_after(1h);
  EXPECT_TRUE(probed.empty());
  EXPECT_TRUE(reported.empty());
}

}  // namespace
}  // namespace canopy::scribe
