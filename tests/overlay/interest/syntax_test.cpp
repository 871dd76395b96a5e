#include <algorithm>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include <canopy/pattern.hpp>

#include "base/random.hpp"

namespace canopy::interest {
namespace {

TEST(PatternSyntax, RejectsInvalidPatterns) {
  for (const char* valid : {"a", "a.b", "a.*", "a.>", "a.*.c.>", "a b.*", "*", ">", "*.b"})
    EXPECT_EQ(pattern_error(valid), "") << valid;
  for (const char* invalid : {"", ">.b", "a.>.c", "a.", ".a", "a..*", "a.b*", "a.**", "a\n.*"})
    EXPECT_NE(pattern_error(invalid), "") << invalid;
  EXPECT_NE(pattern_error(std::string(254, 'a') + ".*"), "");
}

TEST(PatternSyntax, OnlyWholeSegmentsAreWildcards) {
  for (const char* name : {"*", "a.*", "a.>", "a.*.c"})
    EXPECT_TRUE(looks_like_pattern(name)) << name;
  for (const char* name : {"", "a.b", "a->b", "a.b*"})
    EXPECT_FALSE(looks_like_pattern(name)) << name;
}

TEST(PatternSyntax, MatchingAgreesWithAComparisonOfSegmentLists) {
  using Segments = std::vector<std::string>;
  Random random(1);
  const auto draw = [&](const Segments& choices) {
    Segments segments{"a"};
    for (auto left = random.below(4); left > 0; --left)
      segments.push_back(choices[random.below(choices.size())]);
    return segments;
  };
  const auto text = [](const Segments& segments) {
    std::string joined;
    for (const std::string& segment : segments) joined += '.' + segment;
    return joined.substr(1);
  };
  for (int round = 0; round < 5000; ++round) {
    const Segments wanted = draw({"a", "ab", "*"});
    const Segments name = draw({"a", "ab", "A", "*", ""});
    bool starts = name.size() >= wanted.size() && std::ranges::count(name, std::string()) == 0;
    for (std::size_t i = 0; starts && i < wanted.size(); ++i)
      starts = wanted[i] == "*" || wanted[i] == name[i];
    SCOPED_TRACE(text(wanted) + " and " + text(name));
    ASSERT_EQ(pattern_matches(text(wanted), text(name)), starts && name.size() == wanted.size());
    ASSERT_EQ(pattern_matches(text(wanted) + ".>", text(name)),
              starts && name.size() > wanted.size());
  }
}

}  // namespace
}  // namespace canopy::interest
