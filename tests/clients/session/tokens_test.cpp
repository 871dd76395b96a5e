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

TEST(Tokens, ErrorsNameTheLineButNotTheSecret) {
  for (const std::string line :
       {"secret read", "secretsecretsecret", "secretsecretsecret write", "read secretsecretsecret",
        "\"secretsecretsecret\" read", "aaaaaaaaaaaaaaaa admin"}) {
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
