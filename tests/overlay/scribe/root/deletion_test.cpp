// A deletion follows the messages that were acknowledged before it, or their loss is reported.
#include <gtest/gtest.h>

#include <canopy/error.hpp>

#include "overlay/scribe/mini_net.hpp"

namespace canopy::scribe::test {
namespace {

class LastMessagesOfAGroup : public testing::TestWithParam<wire::GroupMode> {
 protected:
  void SetUp() override {
    net.config.pastry.b = 1;  // deep trees
    net.config.pastry.leaf_set_size = 8;
    net.build(24);
    root = net.closest_live(group);
    ASSERT_FALSE(net.create(root, prices, GetParam()));
    for (Box* box : net.live()) ASSERT_FALSE(net.join(box->ref, prices));
    for (Box* box : net.live()) {
      const auto view = box->scribe().view(group);
      if (view->root_path.size() > 1 && view->children.empty()) leaf = box;
    }
    ASSERT_TRUE(leaf);
  }

  void delay_data_to(PeerRef peer, Duration delay) {
    net.lag = [=](PeerRef, PeerRef to, const wire::Message& message) {
      return to == peer && holds_alternative<wire::Multicast>(message) ? delay : 0s;
    };
  }
  void publish_ten() {
    for (int n = 0; n < 10; ++n) ASSERT_FALSE(net.publish(root, prices, "result").error);
  }
  static std::uint64_t reported(const Box& box) {
    std::uint64_t count = box.told_lost;
    for (const Missed& gap : box.gaps) count += gap.last - gap.first + 1;
    return count;
  }
  void expect_all_accounted_for() {
    net.run_for(30s);
    for (const Box* box : net.live()) {
      // A best-effort member cannot count a stream of which it has had nothing.
      const bool can_count = GetParam() == wire::GroupMode::ordered || !box->delivered.empty();
      EXPECT_EQ(box->delivered.size() + reported(*box), can_count ? 10U : 0U);
      EXPECT_EQ(box->gaps.empty() && box->loss_causes.empty(), box->delivered.size() == 10);
      EXPECT_EQ(box->detachments.size(), 1U);
    }
  }

  MiniNet net{7};
  const Id group = group_id(prices, 160);
  PeerRef root;
  Box* leaf = nullptr;
};

TEST(LateDuplicates, OfACreateOrDeleteChangeNothingAtTheNextRoot) {
  MiniNet net(7);
  net.build(8);
  const Id group = group_id(prices, 160);
  pastry::Pastry& asker =
      net[net.live().front()->peer->pastry().closest(group, 4).back()].peer->pastry();
  std::shared_ptr<const wire::RoutedBody> last_routed;
  net.lost = [&](PeerRef, PeerRef, const wire::Message& message) {
    if (const auto* routed = get_if<wire::Routed>(&message)) last_routed = routed->body;
    return false;
  };
  const auto repeat_at_next_root = [&](const wire::RoutedBody& request) {
    net.kill(net.closest_live(group));
    net.run_for(5s);
    asker.route(group, request);
    net.run_for(5s);
    return net.look(asker.self(), prices).first;
  };
  ASSERT_FALSE(net.create(asker.self(), prices));
  const auto creation = get<wire::GroupCreate>(*last_routed);
  ASSERT_FALSE(net.remove(asker.self(), prices));
  const auto deletion = get<wire::GroupChange>(*last_routed);
  EXPECT_EQ(repeat_at_next_root(creation), errc::no_such_group);
  ASSERT_FALSE(net.create(asker.self(), prices));
  EXPECT_FALSE(repeat_at_next_root(deletion));
}

TEST_P(LastMessagesOfAGroup, ArriveOverASlowLink) {
  delay_data_to(leaf->ref, 1500ms);
  publish_ten();
  EXPECT_FALSE(net.remove(leaf->ref, prices));
  expect_all_accounted_for();
  EXPECT_EQ(leaf->delivered.size(), 10U);
}

TEST_P(LastMessagesOfAGroup, AreReportedBelowALinkThatIsTooSlow) {
  delay_data_to(leaf->scribe().view(group)->parent, 20s);
  publish_ten();
  EXPECT_FALSE(net.remove(root, prices));
  expect_all_accounted_for();
  EXPECT_TRUE(leaf->delivered.empty());
}

TEST_P(LastMessagesOfAGroup, AreReportedToAPeerThatWasCutOff) {
  net.lost = [peer = leaf->ref](PeerRef, PeerRef to, const wire::Message& message) {
    return to == peer && (holds_alternative<wire::Multicast>(message) ||
                          holds_alternative<wire::LatestPosition>(message) ||
                          holds_alternative<wire::JoinRefused>(message));
  };
  publish_ten();
  EXPECT_FALSE(net.remove(root, prices));
  net.run_for(5s);
  net.lost = nullptr;
  ASSERT_TRUE(net.run_until([&] { return !leaf->detachments.empty(); }, 60s));
  EXPECT_EQ(leaf->gaps.size() + leaf->loss_causes.size(), 1U);
}

TEST_P(LastMessagesOfAGroup, AreReportedOnARootThatWasReplacedMeanwhile) {
  net.hang(root);
  net.run_for(15s);
  ASSERT_FALSE(net.publish(leaf->ref, prices, "result").error);
  ASSERT_FALSE(net.remove(leaf->ref, prices));
  net.wake_up(root);
  net.run_for(5s);
  net.shout(root, prices, "anybody?");
  ASSERT_TRUE(net.run_until([&] { return !net[root].detachments.empty(); }, 90s));
  EXPECT_GE(net[root].gaps.size() + net[root].loss_causes.size(), 1U);
}

TEST_P(LastMessagesOfAGroup, NeedNoRoomAtASubscriberThatHasThem) {
  publish_ten();
  leaf->scribe().set_subscribers_full(group, true);
  const MonoTime began = net.now();
  EXPECT_FALSE(net.remove(root, prices));
  EXPECT_LT(net.now() - began, 100ms);
  expect_all_accounted_for();
}

TEST_P(LastMessagesOfAGroup, AreNotFollowedByFurtherOnes) {
  delay_data_to(leaf->ref, 1500ms);
  publish_ten();
  net[root].scribe().remove(prices, nullptr, [](auto error, const auto&) { EXPECT_FALSE(error); });
  net.run_for(100ms);
  EXPECT_EQ(net.publish(leaf->ref, prices, "late").error, errc::no_such_group);
  expect_all_accounted_for();
  ASSERT_FALSE(net.create(root, prices, GetParam()));
  EXPECT_FALSE(net.publish(root, prices, "again").error);
}

TEST_P(LastMessagesOfAGroup, DoNotKeepARootFromLeaving) {
  delay_data_to(leaf->ref, 1500ms);
  publish_ten();
  leaf->scribe().remove(prices, nullptr, [](auto error, const auto&) { EXPECT_FALSE(error); });
  net.run_for(100ms);
  net[root].peer->depart();
  ASSERT_TRUE(net.run_until([&] { return net[root].peer->departed(); }, 5s));
  net.kill(root);
  expect_all_accounted_for();
}

INSTANTIATE_TEST_SUITE_P(Modes, LastMessagesOfAGroup,
                         testing::Values(wire::GroupMode::best_effort, wire::GroupMode::ordered));

}  // namespace
}  // namespace canopy::scribe::test
