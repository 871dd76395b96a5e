#include "storage/placement/pool_admission.hpp"

#include <gtest/gtest.h>

namespace canopy::placement {
namespace {

TEST(PoolAdmission, APoolThatWorkedForOthersStaysTheirsWhileTheyRestart) {
  const std::set<GatewayId> own{1};
  PoolAdmission admission;
  EXPECT_FALSE(admission.admits({{2, 1000}}, own));
  EXPECT_FALSE(admission.admits({{2, 3000}}, own));
  EXPECT_FALSE(admission.admits({}, own));
  EXPECT_TRUE(admission.admits({{1, 4000}}, own));
}

TEST(PoolAdmission, TheRegistrationOfADeadGatewayOnlyDelays) {
  const std::set<GatewayId> own{1};
  PoolAdmission admission;
  EXPECT_FALSE(admission.admits({{2, 60'000}}, own));
  EXPECT_FALSE(admission.admits({{2, 60'000}}, own));
  EXPECT_TRUE(admission.admits({}, own));
}

TEST(PoolAdmission, NobodyIsAStrangerWhileTheFirstDatabaseIsAway) {
  PoolAdmission admission;
  EXPECT_FALSE(admission.admits({{2, 1000}}, std::set<GatewayId>{1}));
  EXPECT_FALSE(admission.admits({{2, 3000}}, std::nullopt));
  EXPECT_FALSE(admission.admits({{2, 5000}}, std::set<GatewayId>{1}));
  EXPECT_TRUE(admission.admits({}, std::nullopt));
}

}  // namespace
}  // namespace canopy::placement
