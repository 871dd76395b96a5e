#include "overlay/interest/unannounced_groups.hpp"

#include <gtest/gtest.h>

namespace canopy::interest {
namespace {

TEST(UnannouncedGroups, GiveEachMatchingGroupOnce) {
  const Id wanted = Id::hash_of("wanted");
  UnannouncedGroups groups;
  groups.build({});
  groups.note({"a.b", "ann"}, wanted);
  groups.note({"a.b.c", "ann"}, Id::hash_of("too long"));
  groups.note({"a.b", "bob"}, Id::hash_of("another creator"));
  std::vector<Id> found;
  groups.take_matching({"a.*", "ann"}, found);
  groups.take_matching({"a.*", "ann"}, found);
  ASSERT_EQ(found.size(), 1U);
  EXPECT_TRUE(found.front() == wanted);
}

TEST(UnannouncedGroups, AreDroppedWhenTheyHaveGrownTooMuch) {
  UnannouncedGroups groups;
  groups.build({});
  for (std::size_t n = 0; n < UnannouncedGroups::growth_min; ++n)
    groups.note({std::to_string(n), "ann"}, Id{});
  EXPECT_TRUE(groups.is_built());
  groups.note({"last", "ann"}, Id{});
  EXPECT_FALSE(groups.is_built());
}

}  // namespace
}  // namespace canopy::interest
