#include "overlay/scribe/state/local_member.hpp"

#include <gtest/gtest.h>

namespace canopy::scribe {
namespace {

TEST(LocalMember, EntersOnlyOnceForEachMembership) {
  LocalMember member;
  EXPECT_FALSE(member.enter());
  member.begin(false);
  EXPECT_EQ(member.state(), LocalMember::State::entering);
  EXPECT_TRUE(member.enter());
  EXPECT_FALSE(member.enter());
  member.end();
  member.begin(true);
  EXPECT_EQ(member.state(), LocalMember::State::entered);
  EXPECT_FALSE(member.enter());
}

TEST(LocalMember, ANewMembershipInheritsNoWishOfTheLastOne) {
  LocalMember member;
  member.begin(true);
  member.is_full = true;
  member.watches_members = true;
  member.end();
  member.begin(true);
  EXPECT_FALSE(member.is_full || member.watches_members);
}

}  // namespace
}  // namespace canopy::scribe
