#include "clients/session/tokens.hpp"

#include <gtest/gtest.h>

#include "base/random.hpp"

namespace canopy::clients {
namespace {

TEST(Tokens, ReadsFilesAsEditorsSaveThem) {
  const Tokens tokens = Tokens::parse(
      "\xef\xbb\xbf# apps\r\n\r\n  aaaaaaaaaaaaaaaa\tInspect, publish # not "
      "admin\r\nbbbbbbbbbbbbbbbb "
      "admin");
  const Client app = tokens.identify("aaaaaaaaaaaaaaaa");
  EXPECT_TRUE(app.may(Rights::inspect) && app.may(Rights::publish));
  EXPECT_FALSE(app.may(Rights::admin));
  EXPECT_TRUE(tokens.identify("bbbbbbbbbbbbbbbb").may(Rights::publish));
  EXPECT_EQ(tokens.identify("").rights, Rights::none);
  EXPECT_FALSE(Tokens::parse("aaaaaaaaaaaaaaaa inspect").still_grants(app));
}

Client client_with(const std::string& rights) {
  return Tokens::parse("aaaaaaaaaaaaaaaa " + rights).identify("aaaaaaaaaaaaaaaa");
}

TEST(Tokens, APatternLimitsARight) {
  const Client app = client_with("publish:orders.>, inspect:prices.*,watch:news@shop");
  EXPECT_TRUE(app.may(Rights::publish, {"orders.eu.1", ""}));
  EXPECT_TRUE(app.may(Rights::watch, {"prices.*", ""}, true));
  EXPECT_TRUE(app.may(Rights::watch, {"news", "shop"}));
  EXPECT_FALSE(app.may(Rights::publish) || app.may(Rights::inspect));
  EXPECT_FALSE(app.may(Rights::publish, {"orders", ""}));
  EXPECT_FALSE(app.may(Rights::publish, {"orders.eu", "shop"}));
  EXPECT_FALSE(app.may(Rights::watch, {"orders.eu", ""}));
  EXPECT_FALSE(app.may(Rights::watch, {"prices.>", ""}, true));
  EXPECT_FALSE(app.may(Rights::watch, {"*.eu", ""}, true));
  EXPECT_TRUE(Tokens::parse("aaaaaaaaaaaaaaaa publish,inspect").still_grants(app));
  EXPECT_FALSE(Tokens::parse("aaaaaaaaaaaaaaaa publish:orders.*,inspect").still_grants(app));
}

TEST(Tokens, LikelyMistakesGetAWarningWithoutTheSecret) {
  for (const char* text :
       {"", "# secret\n", "secretsecretsecret=watch,publish", "secretsecretsecret=Watch work",
        "secretsecretsecret watch:a;work:secret", "secretsecretsecret watch:a|b",
        "secretsecretsecret watch:\"a\"", "secretsecretsecret watch:a\xc2\xa0work"}) {
    const Tokens tokens = Tokens::parse(text);
    ASSERT_EQ(tokens.warnings().size(), 1U) << text;
    EXPECT_EQ(tokens.warnings()[0].find("secret"), std::string::npos);
  }
  EXPECT_TRUE(Tokens::parse("secretsecretsecret== watch:a:b, work:c.>").warnings().empty());
}

TEST(Tokens, ErrorsNameTheLineButNotTheSecret) {
  for (const std::string line : {"secret inspect", "secretsecretsecret", "secretsecretsecret write",
                                 "inspect secretsecretsecret", "\"secretsecretsecret\" inspect",
                                 "aaaaaaaaaaaaaaaa admin", "secretsecretsecret inspect:",
                                 "secretsecretsecret inspect:a..secret", "secretsecretsecret :a"}) {
    try {
      Tokens::parse("aaaaaaaaaaaaaaaa inspect\n" + line);
      ADD_FAILURE() << line;
    } catch (const std::runtime_error& error) {
      const std::string message = error.what();
      EXPECT_TRUE(message.starts_with("line 2: ")) << message;
      EXPECT_EQ(message.find("secret"), std::string::npos);
    }
  }
}

TEST(Tokens, TheErrorForSubscribeOrReadNamesTheReplacement) {
  for (const char* rights : {"subscribe", "publish,Subscribe:orders.>"})
    EXPECT_NE(parse_rights(rights).problem.find("use watch, or work"), std::string::npos) << rights;
  for (const char* rights : {"read", "publish,READ:orders.>"})
    EXPECT_NE(parse_rights(rights).problem.find("use inspect, and add work"), std::string::npos)
        << rights;
}

TEST(Tokens, ADamagedFileNeverGrantsMore) {
  Random random(1);
  for (int round = 0; round < 2000; ++round) {
    std::string text = "aaaaaaaaaaaaaaaa inspect\nbbbbbbbbbbbbbbbb admin\n";
    text[random.below(text.size())] = static_cast<char>(random.next());
    try {
      EXPECT_FALSE(Tokens::parse(text).identify("aaaaaaaaaaaaaaaa").may(Rights::publish)) << text;
    } catch (const std::runtime_error& error) {
      EXPECT_TRUE(std::string_view(error.what()).starts_with("line "));
    }
  }
}

}  // namespace
}  // namespace canopy::clients
