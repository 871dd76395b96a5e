// Groups that come and go must not use up a ring.
#include <gtest/gtest.h>

#include <canopy/error.hpp>

#include "overlay/scribe/mini_net.hpp"
#include "overlay/scribe/publish/publish_chains.hpp"

namespace canopy::scribe::test {
namespace {

// The parameter is the number of groups, for a limit of 40.
class FullTables : public testing::TestWithParam<unsigned> {
 protected:
  static constexpr unsigned limit = 40;
  static wire::GroupName session(unsigned number) {
    return {"session." + std::to_string(number), "ann"};
  }

  void build(std::size_t peers) {
    net.config.scribe.children_entries_max = 0;
    net.build(peers);
    client = net.live().front()->ref;
  }
  void come_and_go(unsigned count) {
    for (unsigned n = 0; n < count; ++n) {
      ASSERT_FALSE(net.join(client, session(n))) << n;
      net[client].scribe().leave(group_id(session(n), 160));
    }
    net.run_for(1s);
  }
  std::uint64_t total(std::uint64_t Counters::*counter) {
    std::uint64_t sum = 0;
    for (Box* box : net.live()) sum += box->scribe().counters().*counter;
    return sum;
  }

  MiniNet net{3};
  PeerRef client;
};

TEST_P(FullTables, OnlyTheNewestEmptyGroupsAreKept) {
  net.config.scribe.empty_groups_max = limit;
  build(1);
  come_and_go(GetParam());
  EXPECT_EQ(net[client].scribe().group_count(), std::min(GetParam(), limit));
  net.run_for(11min);
  EXPECT_EQ(net[client].scribe().group_count(), 0U);
}

TEST_P(FullTables, ReplicasGoWithTheirGroups) {
  net.config.scribe.empty_groups_max = 0;
  build(3);
  come_and_go(GetParam());
  for (Box* box : net.live())
    if (box->ref != client) net.kill(box->ref);
  net.run_for(20s);
  EXPECT_EQ(total(&Counters::takeovers), 0U);
}

TEST_P(FullTables, EmptyGroupsNeverKeepOutANewOne) {
  net.config.scribe.groups_max = limit;
  build(3);
  ASSERT_FALSE(net.create(client, prices, wire::GroupMode::ordered));
  come_and_go(GetParam());
  for (unsigned n = 0; n < 6; ++n) EXPECT_FALSE(net.create(client, session(1000 + n)));
  EXPECT_EQ(net.look(client, prices).second.mode, wire::GroupMode::ordered);
  EXPECT_EQ(total(&Counters::groups_refused), 0U);
}

TEST_P(FullTables, NorDoThoseOfACrashedSubscriber) {
  net.config.scribe.groups_max = GetParam();
  build(2);
  for (unsigned n = 0; n < GetParam(); ++n) ASSERT_FALSE(net.join(client, session(n)));
  net.kill(client);
  net.run_for(10s);
  for (unsigned n = 0; n < GetParam(); ++n)
    ASSERT_FALSE(net.join(net.live().front()->ref, session(1000 + n))) << n;
}

TEST_P(FullTables, NorDoDeletedGroups) {
  net.config.scribe.groups_max = limit;
  net.config.scribe.deletions_max = limit / 2;
  build(3);
  for (unsigned n = 0; n < GetParam(); ++n) {
    ASSERT_FALSE(net.create(client, session(n))) << n;
    ASSERT_FALSE(net.remove(client, session(n))) << n;
  }
  net.run_for(1min);
  EXPECT_EQ(total(&Counters::deletions_forgotten), 3 * (GetParam() - limit / 2));
  EXPECT_EQ(error_cause(net.join(client, session(GetParam() - 1))), ErrorCause::deleted);
  EXPECT_FALSE(net.join(client, session(0)));
}

TEST_P(FullTables, CreatedGroupsStayAndTheLimitIsNamedAtOnce) {
  net.config.scribe.groups_max = limit;
  build(3);
  for (unsigned n = 0; n < GetParam(); ++n) {
    const MonoTime began = net.now();
    const auto error =
        n < limit || n % 2 == 1 ? net.create(client, session(n)) : net.join(client, session(n));
    ASSERT_EQ(error_cause(error), n < limit ? ErrorCause::none : ErrorCause::table_full) << n;
    ASSERT_LT(net.now() - began, 3s);
  }
  EXPECT_EQ(total(&Counters::groups_refused) != 0, GetParam() > limit);
  for (unsigned n = 0; n < std::min(GetParam(), limit); ++n)
    EXPECT_TRUE(net.look(client, session(n)).second.created);
}

TEST_P(FullTables, AFailoverEvictsNoGroupWhoseSubscriberIsComingBack) {
  net.config.scribe.empty_groups_max = 0;
  build(4);
  for (unsigned n = 0; n < GetParam(); ++n) ASSERT_FALSE(net.join(client, session(n)));
  net.kill(net.live().back()->ref);
  net.run_for(2min);
  EXPECT_GT(total(&Counters::takeovers), 0U);
  EXPECT_EQ(total(&Counters::groups_forgotten), 0U);
}

INSTANTIATE_TEST_SUITE_P(AroundTheLimit, FullTables, testing::Values(39, 41, 400));

TEST(BrokenChains, OnlyTheOldestAreForgotten) {
  PublishChains chains;
  for (std::uint64_t chain = 1; chain <= PublishChains::broken_max; ++chain) chains.break_at(chain);
  EXPECT_TRUE(chains.is_broken(1));
  chains.break_at(UINT64_MAX);
  EXPECT_FALSE(chains.is_broken(1));
  EXPECT_TRUE(chains.is_broken(2) && chains.is_broken(UINT64_MAX));
}

}  // namespace
}  // namespace canopy::scribe::test
