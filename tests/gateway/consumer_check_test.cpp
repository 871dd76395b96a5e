#include "gateway/consumer_check.hpp"

#include <gtest/gtest.h>

namespace canopy::node {
namespace {

TEST(ConsumerCheck, AConsumerThatKeepsUpWithABusyGroupDoesNotLag) {
  ConsumerCheck check;
  GatewayFacts facts;
  const auto lags = [&](std::uint64_t position, std::uint64_t last) {
    LogUsage usage;
    usage.consumers.push_back({{"g", ""}, "pool", "c", last - position, 0, last});
    check.update(usage, facts);
    return !facts.lagging_consumers.empty();
  };
  EXPECT_FALSE(lags(1, 1'000));
  EXPECT_TRUE(lags(1, 1'001));
  EXPECT_FALSE(lags(50'000, 55'000));
  EXPECT_TRUE(lags(54'000, 100'000));
  EXPECT_FALSE(lags(100'000, 100'000));
  EXPECT_TRUE(lags(100'000, 101'000));
}

}  // namespace
}  // namespace canopy::node
