#include "node/seed_settings.hpp"

#include <gtest/gtest.h>

namespace canopy::node {
namespace {

NodeOptions unusual_seed() {
  return {.name = "seed",
          .profile = Profile::wan,
          .tuning = {.lease = std::chrono::seconds(40), .root_replicas = 3},
          .group_creators = {false, {Key::of("a")}, {TokenId{1}}},
          .payload_bytes_max = 5000,
          .group_operators = {}};
}

TEST(SeedSettings, ANodeWithDefaultsEndsUpLikeItsSeed) {
  NodeOptions node{.name = "n"};
  adopt_settings(node, offered_settings(unusual_seed()));
  EXPECT_EQ(offered_settings(node), offered_settings(unusual_seed()));
}

TEST(SeedSettings, GivenSettingsStay) {
  NodeOptions node{.name = "n",
                   .tuning = {.root_replicas = 5},
                   .payload_bytes_max = 9000,
                   .own_settings = {"profile", "group-creators", "group-operators"}};
  const SharedSettings before = offered_settings(node);
  adopt_settings(node, offered_settings(unusual_seed()));
  EXPECT_EQ(offered_settings(node), before);
}

TEST(SeedSettings, InvalidValuesAreIgnored) {
  NodeOptions node{.name = "n"};
  const SharedSettings before = offered_settings(node);
  adopt_settings(node, {{"pastry-lease", "20ms"},
                        {"limit-payload", "0"},
                        {"flow-budget", "x"},
                        {"scribe-root-replicas", "99"},
                        {"group-operators", "#1"},
                        {"group-operators.0", "token:@PATH"}});
  EXPECT_EQ(offered_settings(node), before);
}

TEST(SeedSettings, AListThatIsTooLongToSendGrantsNothing) {
  NodeOptions seed = unusual_seed();
  seed.group_creators.tokens.resize(64);
  NodeOptions node{.name = "n"};
  adopt_settings(node, offered_settings(seed));
  EXPECT_EQ(node.group_creators, Grant{.everybody = false});
}

}  // namespace
}  // namespace canopy::node
