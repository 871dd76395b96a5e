#include "overlay/scribe/root/eviction_policy.hpp"

#include <gtest/gtest.h>

#include "overlay/scribe/cast.hpp"

namespace canopy::scribe {
namespace {

using namespace std::chrono_literals;

class EvictionPolicyTest : public testing::Test {
 protected:
  RootRecord& add(const char* name) { return *registry.merge({.group = Id::hash_of(name)}, start); }
  RootRecord& add_tombstone(const char* name, MonoTime forget_at) {
    RootRecord& record = add(name);
    record.state.life = 1;
    record.forget_at = forget_at;
    return record;
  }

  const Id older = Id::hash_of("older");
  const Id newer = Id::hash_of("newer");
  RootRegistry registry{10, 1h};
  EvictionPolicy policy;
};

TEST_F(EvictionPolicyTest, EmptyGroupsAreDueOnlyBeyondTheLimit) {
  policy.add_empty(older, start);
  policy.add_empty(newer, start + 1s);
  EXPECT_EQ(policy.deadline(2), never);
  EXPECT_EQ(policy.deadline(1), start);
  policy.remove_empty(older);
  EXPECT_EQ(policy.deadline(1), never);
}

TEST_F(EvictionPolicyTest, AGroupIsNotTakenBeforeItsTime) {
  policy.add_empty(older, start + 60s);
  policy.note_published(older, start);
  EXPECT_FALSE(policy.take_empty(start + 59s));
  EXPECT_TRUE(policy.take_empty(never) == older);
  EXPECT_FALSE(policy.take_empty(never));
}

TEST_F(EvictionPolicyTest, AMessageMovesAGroupToTheBack) {
  policy.add_empty(older, start);
  policy.add_empty(newer, start + 1s);
  policy.note_published(older, start + 2s);
  EXPECT_TRUE(policy.take_empty(never) == newer);
}

TEST_F(EvictionPolicyTest, OnlyReplicasOfGroupsThatNobodyHasCreatedAreSpare) {
  add("older");
  add("created").state.created = true;
  add("own").change_role(RoleEvent::service_began);
  add_tombstone("deleted", start);
  EXPECT_EQ(EvictionPolicy::spare_replicas(registry, 10), std::vector<Id>{older});
}

TEST_F(EvictionPolicyTest, TheOldestTombstoneGoesUnlessItsLogStillExists) {
  add_tombstone("newer", start + 2s);
  add_tombstone("older", start + 1s);
  wire::GroupState& with_log = add_tombstone("log", start).state;
  with_log.generation = 1;
  with_log.first_store = 1;
  EXPECT_EQ(EvictionPolicy::oldest_tombstones(registry, 1, 10), std::vector<Id>{older});
  EXPECT_EQ(EvictionPolicy::oldest_tombstones(registry, 0, 1), std::vector<Id>{older});
  EXPECT_TRUE(EvictionPolicy::oldest_tombstones(registry, 2, 10).empty());
}

TEST_F(EvictionPolicyTest, AScanInVainIsNotRepeatedAtOnce) {
  EXPECT_TRUE(policy.may_scan(start));
  policy.pause_scans(500'000, start);
  EXPECT_FALSE(policy.may_scan(start + 499ms));
  EXPECT_TRUE(policy.may_scan(start + 500ms));
}

}  // namespace
}  // namespace canopy::scribe
