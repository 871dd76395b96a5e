#include "storage/topic/policy/filter_policy.hpp"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include "base/random.hpp"
#include "base/text/wildcard.hpp"

namespace canopy::topic {
namespace {

bool body_matches(std::string_view policy, std::string_view body) {
  return FilterPolicy(policy, FilterScope::body).matches(parse_json(body).value());
}

std::string policy_of(std::string_view entries) { return fmt::format(R"({{"k":[{}]}})", entries); }

std::string filter_error(std::string_view policy) {
  try {
    body_matches(policy, "{}");
    return {};
  } catch (const Rejection& rejection) {
    return std::string(rejection.what()).substr(sizeof "Invalid parameter: FilterPolicy:");
  }
}

std::string repeated(std::string_view entry, std::size_t count) {
  return fmt::format("{}", fmt::join(std::vector(count, entry), ","));
}

TEST(FilterPolicy, EachOperatorAcceptsAndRejects) {
  // The entry, values that each match, and values of which none matches.
  const char* const cases[][3] = {
      {R"("a", "1")", R"("a", "1")", R"("A", 1)"},
      {"100", "100, 1e2, 100.000001", R"("100", 100.00001)"},
      {"true", "true", R"(false, "true", 1)"},
      {"null", "null", R"("null", 0)"},
      {R"({"prefix":"ab"})", R"("ab", "abc")", R"("a", "cab", 1)"},
      {R"({"suffix":"ab"})", R"("cab")", R"("abc")"},
      {R"({"equals-ignore-case":"Ab"})", R"("aB")", R"("abc")"},
      {R"({"wildcard":"a*?\\*"})", R"("a?*", "abc?*")", R"("ab*", "a?b")"},
      {R"({"cidr":"10.0.0.0/24"})", R"("10.0.0.255")", R"("10.0.1.0", "x")"},
      {R"({"cidr":"2001:db8::/32"})", R"("2001:db8::1")", R"("2001:db9::", "10.0.0.1")"},
      {R"({"exists":true})", R"(0, false, " ", [null, 1])", R"(null, "", {"a":1}, [])"},
      {R"({"exists":false})", R"({"a":1})", "null"},
      {R"({"numeric":["=",3]})", "3.0", R"(2, 4, "3")"},
      {R"({"numeric":["<",3]})", "2.99999, -1e30", "3"},
      {R"({"numeric":[">",0,"<=",3]})", "0.00001, 3", "0, 3.00001"},
      {R"({"numeric":[">=",0,"<",3]})", "0", "-1, 3"},
      {R"({"anything-but":"a"})", R"("b", 1, ["a","b"])", R"("a")"},
      {R"({"anything-but":[1,2]})", R"(3, "1")", "1, 2.0"},
      {R"({"anything-but":{"prefix":"a"}})", R"("ba")", R"("ab")"},
      {R"({"anything-but":{"suffix":"ball"}})", R"("rugby", ["baseball","rugby"])",
       R"("baseball")"},
      {R"({"anything-but":{"wildcard":"*a"}})", R"("ab")", R"("ba")"},
  };
  for (const auto& [entry, matching, others] : cases) {
    const FilterPolicy policy(policy_of(entry), FilterScope::body);
    const json::value values = parse_json(policy_of(matching)).value();
    for (const json::value& value : values.at("k").as_array())
      EXPECT_TRUE(policy.matches(json::object{{"k", value}})) << entry << " on " << value;
    EXPECT_FALSE(body_matches(policy_of(entry), policy_of(others))) << entry;
  }
}

TEST(FilterPolicy, NestingDotsArraysAndAlternatives) {
  for (const char* policy : {R"({"a.b":[1]})", R"({"a":{"b":[1]}})"}) {
    for (const char* body : {R"({"a.b":1})", R"({"a":{"b":1}})", R"({"a":[0,[{"b":[[1]]}]]})"})
      EXPECT_TRUE(body_matches(policy, body)) << policy << body;
    for (const char* body : {R"([{"a.b":1}])", R"({"a":1})", R"({"ab":1})", "1"})
      EXPECT_FALSE(body_matches(policy, body)) << policy << body;
  }
  const char* policy = R"({"a":[1],"$or":[{"b":[1]},{"c":{"$or":[{"d":[1]},{"e":[1]}]}}]})";
  EXPECT_TRUE(body_matches(policy, R"({"a":1,"b":1})"));
  EXPECT_TRUE(body_matches(policy, R"({"a":1,"c":{"e":1}})"));
  EXPECT_FALSE(body_matches(policy, R"({"a":1,"e":1})"));
  EXPECT_FALSE(body_matches(policy, R"({"b":1})"));
}

TEST(FilterPolicy, AttributesHaveTypes) {
  const auto matches = [](const char* entry, const char* name, const std::string& type,
                          const char* value) {
    return FilterPolicy(policy_of(entry), FilterScope::attributes)
        .matches(filter_document({{name, {type, type == "Binary", value}}}));
  };
  EXPECT_TRUE(matches("5", "k", "Number.int", "+5.0"));
  EXPECT_FALSE(matches("5", "k", "String", "5"));
  EXPECT_TRUE(matches("5", "k", "String.Array", R"(["a",5])"));
  EXPECT_TRUE(matches("100", "k", "String.Array", "100"));
  EXPECT_TRUE(matches(R"({"numeric":["<",0]})", "k", "String.Array", "-1.5e1"));
  EXPECT_TRUE(matches(R"("1x")", "k", "String.Array", "1x"));
  EXPECT_TRUE(matches("50", "k", "Number.Array", "[100, 50]"));
  EXPECT_TRUE(matches("50", "k", "Number.Array", "50"));
  EXPECT_FALSE(matches("0, 75", "k", "Number.Array", "[100, 50]"));
  EXPECT_FALSE(matches(R"("a")", "k", "Binary", "a"));
  EXPECT_FALSE(matches(R"(null, {"anything-but":"a"})", "other", "String", "b"));
  EXPECT_TRUE(matches(R"({"exists":false})", "other", "String", "b"));
  EXPECT_FALSE(matches(R"({"exists":false})", "other", "Binary", "b"));
}

TEST(FilterPolicy, InvalidEntriesGetAmazonsMessages) {
  const char* const cases[][2] = {
      {"", "Empty arrays are not allowed"},
      {"[1]", "Match value must be String, number, true, false, or null"},
      {"1000000001", "Value must be between -1.0E9 and 1.0E9, inclusive"},
      {R"({"x":1})", "Unrecognized match type x"},
      {R"({"prefix":"a","suffix":"b"})", "Only one key allowed in match expression"},
      {R"({"suffix":1})", "suffix match pattern must be a string"},
      {R"({"cidr":1})", "prefix match pattern must be a string"},
      {R"({"exists":"true"})", "exists match pattern must be either true or false."},
      {R"({"anything-but":{"cidr":"a"}})", "Unsupported anything-but pattern: cidr"},
      {R"({"wildcard":"*a*b*c*"})", "A wildcard pattern can not have more than 3 wildcards"},
      {R"({"cidr":"10.0.0.0"})", "Malformed CIDR, one '/' required"},
      {R"({"cidr":"x/y"})", "Malformed CIDR, mask bits must be an integer"},
      {R"({"cidr":"x/8"})", "Nonstandard IP address: x"},
      {R"({"numeric":[]})", "Invalid member in numeric match: ]"},
      {R"({"numeric":[1]})", "Invalid member in numeric match: 1"},
      {R"({"numeric":["!"]})", "Unrecognized numeric range operator: !"},
      {R"({"numeric":["<","1"]})", "Value of < must be numeric"},
      {R"({"numeric":["="]})", "Value of equals must be numeric"},
      {R"({"numeric":["<",2,">",1]})", "Too many elements in numeric expression"},
      {R"({"numeric":[">",1,2]})", "Bad value in numeric range: 2"},
      {R"({"numeric":[">",1,">",2]})", "Bad numeric range operator: >"},
      {R"({"numeric":[">",1,"<",1]})", "Bottom must be less than top"},
      {R"({"numeric":[">",1,"<",2,3]})", "Too many terms in numeric range expression"},
  };
  for (const auto& [entry, message] : cases) EXPECT_EQ(filter_error(policy_of(entry)), message);
  EXPECT_EQ(filter_error(R"({"k":1})"), R"("k" must be an object or an array)");
}

TEST(FilterPolicy, Limits) {
  EXPECT_EQ(filter_error(R"({"a":[1],"b":[1],"c":[1],"d":{"e":[1],"f":[1]}})"), "");
  EXPECT_EQ(filter_error(R"({"a":[1],"b":[1],"c":[1],"d":{"e":[1],"f":[1],"g":[1]}})"),
            "Filter policy can not have more than 5 keys");
  EXPECT_EQ(filter_error("{}" + std::string(262'143, ' ')), "Filter policy is larger than 256 KB");
  for (const std::size_t extra : {0, 1}) {
    const auto ones = [extra](std::size_t count) {
      return policy_of(repeated("1", count + extra));
    };
    for (const std::string& policy : {ones(150), R"({"a":[1,2,3],"b":)" + ones(25) + "}",
                                      R"({"$or":[{"a":[1]},)" + ones(149) + "]}",
                                      policy_of(repeated(R"({"wildcard":"a*"})", 10 + extra)),
                                      policy_of(repeated(R"({"wildcard":"*a*"})", 4 + extra))})
      EXPECT_EQ(filter_error(policy), extra == 0 ? "" : "Filter policy is too complex") << policy;
  }
}

TEST(FilterPolicy, WildcardsAgreeWithTheMatcherOfAccessPolicies) {
  Random random(1);
  const auto word = [&random](std::string_view letters) {
    std::string text(random.below(7), ' ');
    for (char& letter : text) letter = letters[random.below(letters.size())];
    return text;
  };
  for (int i = 0; i < 5'000; ++i) {
    const std::string pattern = word("ab*");
    const std::string text = word("ab");
    if (std::ranges::count(pattern, '*') > 3) continue;
    ASSERT_EQ(body_matches(policy_of(fmt::format(R"({{"wildcard":"{}"}})", pattern)),
                           fmt::format(R"({{"k":"{}"}})", text)),
              queue::matches_pattern(pattern, text))
        << pattern << " on " << text;
  }
}

}  // namespace
}  // namespace canopy::topic
