#include "storage/placement/ownership.hpp"

#include <gtest/gtest.h>

#include "base/random.hpp"
#include "storage/placement/pools.hpp"

namespace canopy::placement {
namespace {

using namespace std::chrono_literals;

TEST(Ownership, AssignmentsAreEvenAndStable) {
  Random random(1);
  for (int round = 0; round < 500; ++round) {
    std::vector<GatewayId> candidates;
    for (GatewayId id = 1 + random.below(6); id > 0; --id) candidates.push_back(id);
    std::vector<GatewayId> owners(1 + random.below(20));
    for (GatewayId& owner : owners) owner = random.below(8);
    const auto assigned = assign_owners(owners, candidates);
    for (const GatewayId id : candidates)
      EXPECT_LE(std::ranges::count(assigned, id) - owners.size() / candidates.size(), 1U);
    EXPECT_EQ(assign_owners(assigned, candidates), assigned);
  }
}

TEST(Ownership, ClaimsOnlyAfterAWholeLeaseWithoutABeat) {
  Ownership ownership(1);
  PartitionState partition{0, 7, 1, 1500ms, {2, {}}, ""};
  const auto claims = [&](Duration time) {
    return !ownership.plan({partition}, {{1, {}}}, "", MonoTime(time)).claim.empty();
  };
  EXPECT_FALSE(claims(10'000ms));
  ++partition.beat;
  EXPECT_FALSE(claims(11'500ms));
  EXPECT_FALSE(claims(12'999ms));
  EXPECT_TRUE(claims(13'000ms));
  ownership.restart_timers();
  EXPECT_FALSE(claims(14'000ms));
  partition.halted = "data was lost";
  EXPECT_FALSE(claims(20'000ms));
}

TEST(Ownership, OnlyTheOwnerMayClaimAClosedPartitionAtOnce) {
  const std::vector<GatewayAddress> both{{1, {}}, {2, {}}};
  PartitionState partition{0, 7, 1, 1500ms, both[0], ""};
  EXPECT_EQ(Ownership(1).plan({partition}, both, "", {}).own.size(), 1U);
  const Ownership::Plan other = Ownership(2).plan({partition}, both, "", {});
  EXPECT_TRUE(other.own.empty() && other.claim.empty());
  EXPECT_TRUE(Ownership(1).plan({partition}, {both[1]}, "", {}).own.empty()) << "it is leaving";
  partition.halted = "data was lost";
  EXPECT_TRUE(Ownership(1).plan({partition}, both, "", {}).own.empty());
}

TEST(Ownership, PrefersThePoolsZoneWhileItHasAGateway) {
  const GatewayAddress far{1, {.zone = "west"}};
  const GatewayAddress near{2, {.zone = "east"}};
  const PartitionState partition{0, 1, 1, 1500ms, far, ""};
  EXPECT_EQ(Ownership(1).plan({partition}, {far, near}, "east", {}).hand_over.at(0), 2U);
  EXPECT_TRUE(Ownership(1).plan({partition}, {far}, "east", {}).hand_over.empty());
}

TEST(Pools, ChoiceFollowsWeightsAndPins) {
  Pools pools;
  for (const std::uint32_t weight : {0U, 1U, 2U, 5U})
    pools.by_name[std::to_string(weight)].weight = weight;
  std::map<std::string, int> counts;
  for (int i = 0; i < 10'000; ++i)
    ++counts[pools.choose({"r", "a", "queue-" + std::to_string(i)}).value().pool];
  EXPECT_EQ(counts["0"], 0);
  for (const int weight : {1, 2, 5})
    EXPECT_NEAR(counts[std::to_string(weight)], weight * 1'250, 200);
  pools.pins["a"] = "0";
  EXPECT_EQ(pools.choose({"r", "a", "q"}).value().pool, "0");
}

}  // namespace
}  // namespace canopy::placement
