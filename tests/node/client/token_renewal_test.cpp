#include "node/client/token_renewal.hpp"

#include <gtest/gtest.h>

namespace canopy::client {
namespace {

using namespace std::chrono_literals;

class TokenRenewalTest : public testing::Test {
 protected:
  std::optional<std::string> file = "old";
  TokenRenewal renewal{[this] { return file; }};
  MonoTime start = MonoTime{} + 1h;
};

TEST_F(TokenRenewalTest, ATokenThatWasNeverAcceptedIsNotRetried) {
  file = "new";
  EXPECT_EQ(renewal.on_refused("old", start), std::nullopt);
}

TEST_F(TokenRenewalTest, ARefusalWaitsBrieflyForTheFile) {
  renewal.on_accepted();
  file.reset();
  EXPECT_EQ(renewal.on_refused("old", start), "old");
  file = "new";
  EXPECT_EQ(renewal.on_refused("old", start + 2s), "new");
  EXPECT_EQ(renewal.on_refused("new", start + 3s), std::nullopt);
}

TEST_F(TokenRenewalTest, EachChangeOfTheFileIsTakenOnce) {
  EXPECT_EQ(renewal.take_replacement(), std::nullopt);
  file.reset();
  EXPECT_EQ(renewal.take_replacement(), std::nullopt);
  file = "new";
  EXPECT_EQ(renewal.take_replacement(), "new");
  EXPECT_EQ(renewal.take_replacement(), std::nullopt);
}

}  // namespace
}  // namespace canopy::client
