// Peers with more groups than one slice of work handles.
#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "overlay/scribe/common/chores.hpp"
#include "overlay/scribe/mini_net.hpp"
#include "overlay/scribe/tree/join_window.hpp"

namespace canopy::scribe::test {
namespace {

class ManyGroups : public testing::TestWithParam<wire::GroupMode> {
 protected:
  static wire::GroupName room(std::size_t number) {
    return {"room" + std::to_string(number), "ann"};
  }

  void SetUp() override {
    net.config.scribe.children_entries_max = 0;
    net.control_goes_first = true;
    net.build(4);
    for (Box* box : net.live()) refs.push_back(box->ref);
  }

  // The member is the peer that is the root of the fewest groups; the victim that of the most.
  void join_groups(std::size_t count) {
    std::map<PeerRef, std::size_t> rooted;
    for (std::size_t n = 0; n < count; ++n) ++rooted[net.closest_live(group_id(room(n), 160))];
    std::ranges::sort(refs, {}, [&](PeerRef ref) { return rooted[ref]; });
    of_victim = rooted[victim()];
    for (std::size_t n = 0; n < count; ++n) ASSERT_FALSE(net.create(refs[1], room(n), GetParam()));
    std::size_t joined = 0;
    for (std::size_t n = 0; n < count; ++n)
      member().scribe().join(room(n), [&](auto error) { joined += error ? 0 : 1; });
    ASSERT_TRUE(net.run_until([&] { return joined == count; }, 20s));
    net.run_for(2s);
  }

  void expect_delivery_in_all(std::size_t count) {
    member().delivered.clear();
    for (std::size_t n = 0; n < count; ++n) net.shout(refs[1], room(n), "x", wire::AckMode::root);
    net.run_for(3s);
    std::set<Id> groups;
    for (const Delivered& message : member().delivered) groups.insert(message.group);
    EXPECT_EQ(groups.size(), count);
    EXPECT_EQ(member().delivered.size(), count);
  }

  Box& member() { return net[refs.front()]; }
  PeerRef victim() const { return refs.back(); }

  MiniNet net{5};
  std::vector<PeerRef> refs;
  std::size_t of_victim = 0;
};

TEST_P(ManyGroups, ACleanDepartureReportsNoLoss) {
  join_groups(2000);
  net[victim()].peer->depart();
  ASSERT_TRUE(net.run_until([&] { return net[victim()].peer->departed(); }, 5s));
  EXPECT_EQ(net[victim()].scribe().groups_left_behind(), 0U);
  net.run_for(100ms);
  net.kill(victim());
  net.run_for(5s);
  expect_delivery_in_all(2000);
  EXPECT_EQ(member().loss_causes.size(), 0U);
  EXPECT_EQ(member().gaps.size(), 0U);
}

TEST_P(ManyGroups, PublishesDuringADepartureArriveWithoutAReportedLoss) {
  join_groups(2000);
  net[victim()].peer->depart();
  expect_delivery_in_all(2000);
  net.run_for(5s);
  EXPECT_EQ(member().loss_causes.size(), 0U);
  EXPECT_EQ(member().gaps.size(), 0U);
}

TEST_P(ManyGroups, ADepartureCountsTheGroupsThatNobodyTook) {
  join_groups(1000);
  net.lost = [](PeerRef, PeerRef, const wire::Message& message) {
    return holds_alternative<wire::RootStates>(message);
  };
  net[victim()].peer->depart();
  ASSERT_TRUE(net.run_until([&] { return net[victim()].peer->departed(); }, 5s));
  EXPECT_EQ(net[victim()].scribe().groups_left_behind(), of_victim);
}

TEST_P(ManyGroups, AFailedParentIsReplacedInSlices) {
  join_groups(3000);
  ASSERT_GT(of_victim, 3 * slice_items_max);
  net.kill(victim());
  const Counters& counters = member().scribe().counters();
  std::uint64_t lost = counters.parents_lost;
  std::uint64_t joins = counters.joins_sent;
  std::uint64_t lost_at_once = 0;
  std::uint64_t joins_at_once = 0;
  net.run_until(
      [&] {
        lost_at_once = std::max(lost_at_once,
                                counters.parents_lost - std::exchange(lost, counters.parents_lost));
        joins_at_once = std::max(joins_at_once,
                                 counters.joins_sent - std::exchange(joins, counters.joins_sent));
        return false;
      },
      20s);
  EXPECT_EQ(lost_at_once, slice_items_max);
  EXPECT_LE(joins_at_once, JoinWindow::joins_max);
  expect_delivery_in_all(3000);
  EXPECT_EQ(member().scribe().group_count(), 3000U);
}

TEST_P(ManyGroups, PublishesBeyondTheTableOfPendingOnesFollowTheAcknowledgements) {
  join_groups(100);
  net.config.scribe.pending_publishes_max = 10;
  Box& publisher = net.add("publisher");
  net.run_for(10s);
  for (std::size_t n = 0; n < 100; ++n) net.shout(publisher.ref, room(n), "x", wire::AckMode::root);
  // The timer that would otherwise start the next ten runs every 100 ms.
  net.run_for(200ms);
  EXPECT_EQ(member().count("x"), 100U);
}

INSTANTIATE_TEST_SUITE_P(Modes, ManyGroups,
                         testing::Values(wire::GroupMode::best_effort, wire::GroupMode::ordered));

}  // namespace
}  // namespace canopy::scribe::test
