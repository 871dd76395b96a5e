#include "storage/postgres/url.hpp"

#include <gtest/gtest.h>

#include "base/random.hpp"

namespace canopy::postgres {
namespace {

TEST(PostgresUrl, RedactionKeepsAllButThePassword) {
  EXPECT_EQ(redact_url("embedded"), "embedded");
  EXPECT_EQ(redact_url("postgresql://u@a:1,b:2/db?sslmode=require"),
            "postgresql://u@a:1,b:2/db?sslmode=require");
  EXPECT_EQ(redact_url("postgresql://u:secret@[::1]:1/db"), "postgresql://u:***@[::1]:1/db");
  EXPECT_EQ(redact_url("postgres://a/db?%70assword=secret"), "postgres://a/db?***");
}

TEST(PostgresUrl, NoPartOfAPasswordIsShownOrTakenForAnotherSetting) {
  constexpr std::string_view symbols = "@/:?#%&=,[] 1";
  Random random(1);
  for (int round = 0; round < 5'000; ++round) {
    std::string url = "postgresql://user:";
    for (int i = 0; i < 4; ++i)
      url += random.below(3) == 0 ? 'Z' : symbols[random.below(symbols.size())];
    url += "@host/db";
    const auto problem = problem_with_url(url);
    std::string shown = redact_url(url) + problem.value_or("");
    for (const auto& [keyword, value] : parse_url(url))
      if (!problem && keyword != "password") shown += value;
    ASSERT_EQ(shown.find('Z'), std::string::npos) << url;
  }
}

}  // namespace
}  // namespace canopy::postgres
