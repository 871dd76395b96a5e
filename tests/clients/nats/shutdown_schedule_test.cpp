#include "clients/nats/shutdown_schedule.hpp"

#include <gtest/gtest.h>

namespace canopy::clients::nats {
namespace {

TEST(ShutdownSchedule, SpreadsClientsEvenly) {
  using namespace std::chrono_literals;
  EXPECT_EQ(clients_due(200, 0s, -1ms), 0U);
  EXPECT_EQ(clients_due(200, 0s, 0s), 200U);
  EXPECT_EQ(clients_due(200, 20s, 0s), 1U);
  EXPECT_EQ(clients_due(200, 20s, 9999ms), 100U);
  EXPECT_EQ(clients_due(0, 20s, 1s), 0U);
  EXPECT_EQ(clients_due(1'000'000, 10min, 10min - 1us), 1'000'000U);
}

}  // namespace
}  // namespace canopy::clients::nats
