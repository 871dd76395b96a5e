#include "files/exclusion.hpp"

#include <fnmatch.h>
#include <gtest/gtest.h>

#include "base/random.hpp"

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

TEST(Exclusion, OnlyTwoStarsMatchSlashes) {
  EXPECT_TRUE(is_excluded({"**/test_*.py"}, "x/a/test_b.py", false));
  EXPECT_FALSE(is_excluded({"**/test_*.py"}, "x/test_a/d.py", false));
  EXPECT_FALSE(is_excluded({"**a?b"}, "x/a/b", false));
  EXPECT_FALSE(is_excluded({"**a[!x]b"}, "x/a/b", false));
  EXPECT_TRUE(is_excluded({"/lib/**/[[:digit:]a-c]\\*[]]"}, "x/lib/a/b/7*]", false));
}

// Without a slash in the text, two stars mean the same as one.
TEST(Exclusion, TwoStarsAgreeWithFnmatchOnRandomPatterns) {
  Random random(1);
  const auto text_of = [&](std::string_view letters) {
    std::string text(1 + random.below(6), ' ');
    for (char& letter : text) letter = letters[random.below(letters.size())];
    return text;
  };
  for (int round = 0; round < 20'000; ++round) {
    const std::string rest = text_of("ab*?[]!");
    const std::string name = text_of("ab]!");
    ASSERT_EQ(is_excluded({"**" + rest}, name, false),
              ::fnmatch(("*" + rest).c_str(), name.c_str(), 0) == 0)
        << rest << ' ' << name;
  }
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
