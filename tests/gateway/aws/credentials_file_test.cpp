#include <array>
#include <string>

#include <gtest/gtest.h>

#include "base/random.hpp"
#include "gateway/aws/credentials.hpp"

namespace canopy::gateway {
namespace {

Credentials parse_with_key(std::string text) {
  for (std::size_t at = text.find('@'); at != std::string::npos; at = text.find('@'))
    text.replace(at, 1, "aws_access_key_id = A\naws_secret_access_key = s\n");
  return Credentials::parse(text, "000000000000");
}

TEST(CredentialsFile, ReadsFilesWrittenForTheAwsCli) {
  for (const char* text : {
           "[default]\n@[admin]\nrole_arn = arn:aws:iam::1:role/a\nsource_profile = default\n",
           "[default]\n@[work]\n@",
           "\ufeff[default] # mine\r\nAWS_ACCESS_KEY_ID=A\r\nAWS_SECRET_ACCESS_KEY: s\r\n",
           "[a]\naws_access_key_id =\u00a0A  # checked\n  aws_secret_access_key = s",
           "[a]\ns3 =\n  x = 1\n  account = 1\nnote = two\n  lines\naws_session_token = t\n@",
           "[a]\naws_access_key_id = A\n[DEFAULT]\naws_secret_access_key = s\n",
       }) {
    const Credentials credentials = parse_with_key(text);
    ASSERT_NE(credentials.find("A"), nullptr) << text;
    EXPECT_EQ(credentials.find("A")->secret, "s") << text;
    EXPECT_EQ(credentials.size(), 1U) << text;
    EXPECT_TRUE(credentials.warnings().empty()) << text;
  }
}

TEST(CredentialsFile, WarnsAboutLikelyMistakesWithoutShowingValues) {
  for (const char* text : {
           "[a]\n\naws_access_key_id = A\naws_secret_access_key = \"hidden\"",
           "[a]\n\naws_access_key_id = A\naws_secret_access_key = hidden # old",
       }) {
    const Credentials credentials = parse_with_key(text);
    ASSERT_EQ(credentials.warnings().size(), 1U) << text;
    EXPECT_TRUE(credentials.warnings()[0].starts_with("credentials, line 4: ")) << text;
    EXPECT_EQ(credentials.warnings()[0].find("hidden"), std::string::npos) << text;
  }
}

TEST(CredentialsFile, RefusesASettingThatWouldBeDroppedWithoutShowingValues) {
  for (const char* text : {"[a]\n@account_id = hidden", "[a]\n@aws_secret_access_key = hidden",
                           "[a]\n@user =", "[a]\n@usr = hidden", "[a]\n@user = # hidden",
                           "[a]\n\n\nuser = hidden\n[b]\n@"}) {
    try {
      parse_with_key(text);
      ADD_FAILURE() << text;
    } catch (const std::runtime_error& error) {
      const std::string message = error.what();
      EXPECT_TRUE(message.starts_with("credentials, line 4: ")) << message;
      EXPECT_EQ(message.find("hidden"), std::string::npos) << message;
    }
  }
}

TEST(CredentialsFile, RefusesOneKeyForTwoAccounts) {
  EXPECT_THROW(parse_with_key("[a]\n@[b]\n@account = 111122223333"), std::runtime_error);
}

TEST(CredentialsFile, RandomTextIsReadOrRefusedWithALineNumber) {
  const std::array pieces{"[a]\n", "[", "]", "@", "\n", "\r", " ", "=", ":", "#", "user", "\xc2"};
  for (std::uint64_t seed = 0; seed < 1000; ++seed) {
    Random random(seed);
    std::string text = "[a]\n";
    while (random.chance(0.9)) text += pieces.at(random.next() % pieces.size());
    try {
      EXPECT_LE(parse_with_key(text).size(), 1U) << seed;
    } catch (const std::runtime_error& error) {
      EXPECT_TRUE(std::string(error.what()).starts_with("credentials, line ")) << seed;
    }
  }
}

}  // namespace
}  // namespace canopy::gateway
