// CANOPY_TEST_SEEDS sets the number of runs.
#include <iostream>

#include <gtest/gtest.h>
#include <spdlog/spdlog.h>

#include "gateway/cluster/failover_simulation.hpp"
#include "support/seeds.hpp"

namespace canopy::routing {
namespace {

class Failover : public testing::Test {
 protected:
  Failover() { spdlog::set_level(spdlog::level::off); }
  ~Failover() override { spdlog::set_level(level_); }

 private:
  const spdlog::level::level_enum level_ = spdlog::get_level();
};

TEST_F(Failover, LosesOnlyWhatTheDatabaseLacksAndReportsIt) {
  const std::uint64_t seeds = seeds_or(full_run() ? 2000 : 300);
  FailoverResult total;
  std::uint64_t runs_with_loss = 0;
  for (std::uint64_t seed = 1; seed <= seeds; ++seed) {
    const FailoverResult result = simulate_failover(seed);
    EXPECT_EQ(result.violations, std::vector<std::string>()) << "seed " << seed;
    total.acknowledged += result.acknowledged;
    total.migrations += result.migrations;
    runs_with_loss += result.missing > 0 ? 1 : 0;
  }
  std::cout << seeds << " failovers, " << runs_with_loss << " with a loss; " << total.acknowledged
            << " messages, " << total.migrations << " migrations\n";
  EXPECT_GT(total.acknowledged, 50 * seeds);
  EXPECT_GT(total.migrations, 3 * seeds);
  EXPECT_GT(runs_with_loss, seeds / 5);
}

TEST_F(Failover, ARedirectThatTheDatabaseHasLostDoesNotHideTheQueue) {
  EXPECT_EQ(simulate_failover(1634).violations, std::vector<std::string>());
}

TEST_F(Failover, ASeedDeterminesTheRun) {
  const FailoverResult first = simulate_failover(7);
  const FailoverResult second = simulate_failover(7);
  EXPECT_EQ(std::tie(first.commits, first.acknowledged, first.missing, first.migrations),
            std::tie(second.commits, second.acknowledged, second.missing, second.migrations));
}

}  // namespace
}  // namespace canopy::routing
