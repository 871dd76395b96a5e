#include "clients/session/tokens.hpp"

#include <gtest/gtest.h>

#include "base/random.hpp"

namespace canopy::clients {
namespace {

TEST(Tokens, ReadsFilesAsEditorsSaveThem) {
  const Tokens tokens = Tokens::parse(
      "\xef\xbb\xbf# apps\r\n\r\n  aaaaaaaaaaaaaaaa\tRead, publish # not admin\r\nbbbbbbbbbbbbbbbb "
      "admin");
  const Client app = tokens.identify("aaaaaaaaaaaaaaaa");
  EXPECT_TRUE(app.may(Rights::read) && app.may(Rights::publish));
  EXPECT_FALSE(app.may(Rights::admin));
  EXPECT_TRUE(tokens.identify("bbbbbbbbbbbbbbbb").may(Rights::publish));
  EXPECT_EQ(tokens.identify("").rights, Rights::none);
  EXPECT_FALSE(Tokens::parse("aaaaaaaaaaaaaaaa read").still_grants(app));
}

Client client_with(const std::string& rights) {
  return Tokens::parse("aaaaaaaaaaaaaaaa " + rights).identify("aaaaaaaaaaaaaaaa");
}

TEST(Tokens, APatternLimitsARight) {
  const Client app = client_with("publish:orders.>, read:prices.*,subscribe:news@shop");
  EXPECT_TRUE(app.may(Rights::publish, {"orders.eu.1", ""}));
  EXPECT_TRUE(app.may(Rights::subscribe, {"prices.*", ""}, true));
  EXPECT_TRUE(app.may(Rights::subscribe, {"news", "shop"}));
  EXPECT_FALSE(app.may(Rights::publish) || app.may(Rights::read));
  EXPECT_FALSE(app.may(Rights::publish, {"orders", ""}));
  EXPECT_FALSE(app.may(Rights::publish, {"orders.eu", "shop"}));
  EXPECT_FALSE(app.may(Rights::subscribe, {"orders.eu", ""}));
  EXPECT_FALSE(app.may(Rights::subscribe, {"prices.>", ""}, true));
  EXPECT_FALSE(app.may(Rights::subscribe, {"*.eu", ""}, true));
  EXPECT_TRUE(Tokens::parse("aaaaaaaaaaaaaaaa publish,read").still_grants(app));
  EXPECT_FALSE(Tokens::parse("aaaaaaaaaaaaaaaa publish:orders.*,read").still_grants(app));
}

TEST(Tokens, APublisherHasOnlyItsOwnInbox) {
  EXPECT_TRUE(client_with("publish").may_subscribe({"_INBOX.abc.*", ""}, true));
  for (const char* filter : {"_INBOX.>", "_INBOX.*.1", "orders"})
    EXPECT_FALSE(client_with("publish").may_subscribe({filter, ""}, true)) << filter;
  EXPECT_FALSE(client_with("publish,subscribe:a").may_subscribe({"_INBOX.abc.*", ""}, true));
}

TEST(Tokens, NoTokenReachesTheDaemonsOwnNames) {
  EXPECT_FALSE(client_with("admin").may(Rights::publish, {"nats.1", "$canopy-daemon"}));
  EXPECT_FALSE(client_with("admin").may(Rights::publish, {"nats.1$canopy", "-daemon"}));
}

TEST(Tokens, ErrorsNameTheLineButNotTheSecret) {
  for (const std::string line :
       {"secret read", "secretsecretsecret", "secretsecretsecret write", "read secretsecretsecret",
        "\"secretsecretsecret\" read", "aaaaaaaaaaaaaaaa admin",
        "secretsecretsecret read:", "secretsecretsecret read:a..secret", "secretsecretsecret :a"}) {
    try {
      Tokens::parse("aaaaaaaaaaaaaaaa read\n" + line);
      ADD_FAILURE() << line;
    } catch (const std::runtime_error& error) {
      const std::string message = error.what();
      EXPECT_TRUE(message.starts_with("line 2: ")) << message;
      EXPECT_EQ(message.find("secret"), std::string::npos);
    }
  }
}

TEST(Tokens, ADamagedFileNeverGrantsMore) {
  Random random(1);
  for (int round = 0; round < 2000; ++round) {
    std::string text = "aaaaaaaaaaaaaaaa read\nbbbbbbbbbbbbbbbb admin\n";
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
