#include "files/exclusion.hpp"

#include <gtest/gtest.h>

namespace canopy::files {
namespace {

TEST(Exclusion, PatternsMatchAsTheManualSays) {
  EXPECT_TRUE(is_excluded({"*.log"}, "app/a/b.log", false));
  EXPECT_TRUE(is_excluded({"cache/tmp"}, "app/a/cache/tmp", true));
  EXPECT_FALSE(is_excluded({"cache/tmp"}, "app/my-cache/tmp", true));
  EXPECT_FALSE(is_excluded({"a/*.log"}, "app/a/b/c.log", false));
  EXPECT_TRUE(is_excluded({"a/**.log"}, "app/a/b/c.log", false));
  EXPECT_TRUE(is_excluded({"build/"}, "app/a/build", true));
  EXPECT_FALSE(is_excluded({"build/"}, "app/a/build", false));
}

TEST(Exclusion, OtherSpellingsOfAPathAreNormalized) {
  EXPECT_EQ(normalize_pattern("./uploads"), "/uploads");
  EXPECT_EQ(normalize_pattern("a///b/././c/."), "a/b/c/");
  EXPECT_EQ(normalize_pattern(".git/.*"), ".git/.*");
}

TEST(Exclusion, AnAnchoredPatternStartsAtOrBelowTheTopLevelName) {
  EXPECT_TRUE(is_excluded({"/data"}, "app/data", true));
  EXPECT_TRUE(is_excluded({"/app/data"}, "app/data", true));
  EXPECT_FALSE(is_excluded({"/data"}, "app/lib/data", true));
  EXPECT_FALSE(is_excluded({"/data"}, "data", true));
}

}  // namespace
}  // namespace canopy::files
