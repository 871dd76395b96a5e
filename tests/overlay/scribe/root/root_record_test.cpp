#include "overlay/scribe/root/root_record.hpp"

#include <gtest/gtest.h>

#include "overlay/scribe/state/loss_meter.hpp"

namespace canopy::scribe {
namespace {

TEST(RootRecord, AReplicaBecomesTheRootAfterItsRootHasFailed) {
  RootRecord record;
  EXPECT_EQ(record.role(), RootRole::replica);
  record.change_role(RoleEvent::root_failed);
  EXPECT_EQ(record.role(), RootRole::rootless);
  EXPECT_FALSE(record.is_own());
  record.change_role(RoleEvent::service_began);
  EXPECT_EQ(record.role(), RootRole::root);
  record.change_role(RoleEvent::service_stopped);
  EXPECT_EQ(record.role(), RootRole::replica);
}

TEST(RootRecord, OnlyARootOrAnOfferEndsTheWaitOfARootlessReplica) {
  for (const RoleEvent end : {RoleEvent::root_heard, RoleEvent::state_offered}) {
    RootRecord record;
    record.change_role(RoleEvent::root_failed);
    record.change_role(RoleEvent::was_absent);
    record.change_role(RoleEvent::search_ended);
    record.change_role(RoleEvent::service_stopped);
    EXPECT_EQ(record.role(), RootRole::rootless);
    record.change_role(end);
    EXPECT_EQ(record.role(), RootRole::replica);
  }
}

TEST(RootRecord, ARootThatWasAbsentIsInDoubtUntilItsSearchEnds) {
  RootRecord record;
  record.change_role(RoleEvent::service_began);
  record.change_role(RoleEvent::was_absent);
  record.change_role(RoleEvent::root_failed);
  record.change_role(RoleEvent::root_heard);
  EXPECT_EQ(record.role(), RootRole::in_doubt);
  EXPECT_TRUE(record.is_own());
  record.change_role(RoleEvent::search_ended);
  EXPECT_EQ(record.role(), RootRole::root);
}

TEST(RootRecord, OnlyARootChecksForARival) {
  RootRecord record;
  record.change_rival_check(RivalEvent::peer_returned_to_lone_node);
  EXPECT_EQ(record.rival_check(), RivalCheck::none);
  record.change_role(RoleEvent::service_began);
  record.change_rival_check(RivalEvent::peer_returned);
  EXPECT_EQ(record.rival_check(), RivalCheck::due);
}

TEST(RootRecord, AnIsolationIsRememberedUntilTheCheck) {
  RootRecord record;
  record.change_role(RoleEvent::service_began);
  record.change_rival_check(RivalEvent::peer_returned_to_lone_node);
  record.change_rival_check(RivalEvent::peer_returned);
  EXPECT_EQ(record.rival_check(), RivalCheck::due_after_isolation);
  record.change_rival_check(RivalEvent::checked);
  EXPECT_EQ(record.rival_check(), RivalCheck::none);
  record.change_rival_check(RivalEvent::peer_returned);
  EXPECT_EQ(record.rival_check(), RivalCheck::due);
}

TEST(ReignEnd, AnUnusedReignDiffersFromEveryLossNumber) {
  EXPECT_EQ(count_of(std::uint64_t{1} << ReignEnd::mark_shift), 0U);
  ReignEnd end;
  EXPECT_FALSE(end.is_unused());
  end.last_number = loss_number(Id::hash_of("root"), 1, 1, 0);
  EXPECT_FALSE(end.is_unused());
  end.mark_unused();
  EXPECT_TRUE(end.is_unused());
  EXPECT_FALSE(end.is_withdrawn());
  end.closed = {1, 3};
  EXPECT_TRUE(end.is_withdrawn());
}

}  // namespace
}  // namespace canopy::scribe
