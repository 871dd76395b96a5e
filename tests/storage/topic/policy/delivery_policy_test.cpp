#include "storage/topic/policy/delivery_policy.hpp"

#include <vector>

#include <gtest/gtest.h>

#include "storage/topic/api/rejection.hpp"

namespace canopy::topic {
namespace {

using Delays = std::vector<Millis>;

Delays delays_of(const RetryPolicy& policy) {
  Delays delays;
  while (const auto delay = policy.delay(delays.size() + 1)) delays.push_back(*delay);
  return delays;
}

TEST(DeliveryPolicy, PhasesAndBackoffFunctions) {
  EXPECT_EQ(delays_of({}), Delays(3, 20'000));
  EXPECT_EQ(delays_of({1, 5, 7, 2, 1, 1}), (Delays{0, 0, 1'000, 1'000, 3'000, 5'000, 5'000}));
  EXPECT_EQ(delays_of({1, 7, 4, 0, 0, 0, "arithmetic"}), (Delays{1'000, 2'000, 4'000, 7'000}));
  EXPECT_EQ(delays_of({1, 27, 4, 0, 0, 0, "geometric"}), (Delays{1'000, 3'000, 9'000, 27'000}));
  EXPECT_EQ(delays_of({2, 9, 4, 0, 0, 0, "exponential"}), (Delays{2'000, 3'000, 5'000, 9'000}));
  const Delays queues = delays_of(RetryPolicy::for_queues());
  EXPECT_EQ(queues.size(), 100'015U);
  EXPECT_EQ((Delays{queues[2], queues[3], queues[5], queues[14]}),
            (Delays{0, 1'000, 1'000, 20'000}));
}

TEST(DeliveryPolicy, TheSubscriptionOverridesTheTopicUnlessThatIsDisabled) {
  const char* own = R"({"healthyRetryPolicy":{"numRetries":7}})";
  const auto topic =
      DeliveryPolicy::of_topic(R"({"http":{"defaultThrottlePolicy":{"maxReceivesPerSecond":2}}})");
  EXPECT_EQ(topic.for_subscription(own).retry.retries, 7);
  EXPECT_EQ(topic.for_subscription(own).receives_per_second_max, 2);
  const auto strict = DeliveryPolicy::of_topic(R"({"http":{"disableSubscriptionOverrides":true}})");
  EXPECT_EQ(strict.for_subscription(own).retry.retries, 3);
}

TEST(DeliveryPolicy, InvalidPoliciesAreRejected) {
  for (const std::string members :
       {R"("numRetries":101)", R"("numRetries":"3")", R"("minDelayTarget":0)",
        R"("minDelayTarget":21)", R"("numNoDelayRetries":4)", R"("backoffFunction":"x")",
        R"("minDelayTarget":1201,"maxDelayTarget":1201)"})
    EXPECT_THROW(DeliveryPolicy().for_subscription(R"({"healthyRetryPolicy":{)" + members + "}}"),
                 Rejection)
        << members;
  EXPECT_THROW(
      DeliveryPolicy().for_subscription(R"({"requestPolicy":{"headerContentType":"a/b\r\nX: y"}})"),
      Rejection);
}

}  // namespace
}  // namespace canopy::topic
