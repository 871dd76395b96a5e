#include "node/secret_file.hpp"

#include <array>

#include <gtest/gtest.h>

#include "base/random.hpp"
#include "node/links/tls/credentials.hpp"

namespace canopy::node {
namespace {

using Secrets = std::vector<std::string>;

constexpr const char* first_secret = "0123456789abcdefghijklmnopqrstuv";
constexpr const char* second_secret = "ABCDEFGHIJKLMNOPQRSTUVWXYZ#012345";

// Peers of different releases would refuse each other if this changed. The expected value is the
// start of the public key that `openssl kdf` and `openssl pkey` give.
TEST(SecretFile, TheDerivedAuthorityNeverChanges) {
  const net::TlsCredentials credentials(Secrets{first_secret}, "a");
  EXPECT_EQ(credentials.secret_ids(), Secrets{"Canopy secret 6d2b651d57be814d"});
  EXPECT_EQ(net::format_utc(credentials.expiry()), "9999-12-31T00:00:00Z");
  EXPECT_FALSE(credentials.own_problem("a"));
}

TEST(SecretFile, BlanksCommentsAndLineEndsChangeNothing) {
  const std::array before{"", " ", "\t", "\n", "# a comment\r\n", "\xc2\xa0"};
  const std::array after{"\n", "\r\n", " \n", "\t# old\n", " # a b c\r\n\r\n", "\r"};
  for (std::uint64_t seed = 0; seed < 500; ++seed) {
    Random random(seed);
    std::string text = random.chance(0.3) ? "\xef\xbb\xbf" : "";
    for (const char* secret : {first_secret, second_secret, first_secret}) {
      text += before.at(random.below(before.size()));
      text += secret;
      text += after.at(random.below(after.size()));
    }
    EXPECT_EQ(parse_secrets(text), (Secrets{first_secret, second_secret})) << seed;
  }
}

TEST(SecretFile, ErrorsQuoteNoSecret) {
  const std::string good = first_secret;
  std::string nine;
  for (char digit = '1'; digit <= '9'; ++digit) nine += good + digit + '\n';
  for (const std::string& text : {std::string("# none\n"), good.substr(1), good + " second word",
                                  std::string(40, '0'), good + "\xc3\xa9", nine}) {
    try {
      parse_secrets(text);
      ADD_FAILURE() << text;
    } catch (const std::runtime_error& error) {
      EXPECT_EQ(std::string(error.what()).find("abcdef"), std::string::npos) << error.what();
    }
  }
}

}  // namespace
}  // namespace canopy::node
