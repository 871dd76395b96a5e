// The failover simulation finds a violation when a safeguard is turned off.
#include <gtest/gtest.h>
#include <spdlog/spdlog.h>

#include "gateway/cluster/failover_simulation.hpp"

namespace canopy::routing {
namespace {

class FailoverSafeguards : public testing::Test {
 protected:
  FailoverSafeguards() { spdlog::set_level(spdlog::level::off); }
  ~FailoverSafeguards() override { spdlog::set_level(level_); }

  static bool finds(std::string_view kind, const Safeguards& safeguards, std::uint64_t first = 1) {
    for (std::uint64_t seed = first; seed <= 200; ++seed)
      for (const std::string& violation : simulate_failover(seed, safeguards).violations)
        if (violation.starts_with(kind)) return true;
    return false;
  }

 private:
  const spdlog::level::level_enum level_ = spdlog::get_level();
};

TEST_F(FailoverSafeguards, FindsASilentLossIfNobodyChecksTheLog) {
  EXPECT_TRUE(finds("unreported", {.checks_for_loss = false}));
}

TEST_F(FailoverSafeguards, FindsADestroyedPartitionIfOwnersKeepTheirStoresOpen) {
  // Without these safeguards, seed 4 runs for half a minute.
  EXPECT_TRUE(finds("damaged", {.checks_files = false, .checks_server = false}, 5));
}

TEST_F(FailoverSafeguards, FindsAnUndeliveredMessageIfOwnersResumeOnAnotherServer) {
  EXPECT_TRUE(finds("undelivered", {.checks_server = false}));
}

}  // namespace
}  // namespace canopy::routing
