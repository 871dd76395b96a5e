#include <gtest/gtest.h>

#include <canopy/pattern.hpp>

#include "base/random.hpp"
#include "overlay/interest/directory/directory.hpp"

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

TEST(PatternAnnouncements, RoundTripAndSurviveDamage) {
  using namespace std::chrono_literals;
  const MonoTime now{1h};
  const std::vector<Announcement> sent{{"a.b c", Interval{now - 2s, now}}, {" 1.2", {}}};
  const std::string text = encode(sent, now);
  EXPECT_EQ(text, "2000 0 a.b c\n-1 -1  1.2\n");
  EXPECT_EQ(decode(text, now), sent);
  EXPECT_EQ(decode("later format\n99999999999 0 a.b\n" + text + "0 0 a.cut", now), sent);
  Random random(2);
  for (int round = 0; round < 5000; ++round) {
    std::string damaged = text;
    damaged[random.below(text.size())] = static_cast<char>(random.below(256));
    const std::vector<Announcement> decoded = decode(damaged, now);
    ASSERT_EQ(decode(encode(decoded, now), now), decoded);
  }
}

}  // namespace
}  // namespace canopy::interest
