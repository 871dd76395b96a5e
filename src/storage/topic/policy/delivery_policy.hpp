// Retry schedules, and the DeliveryPolicy attributes that set them for HTTP subscribers. Plain
// values. Parsing throws Rejection.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "storage/queue/api/limits.hpp"

namespace canopy::topic {

using queue::Millis;
using queue::second_ms;

// Retries have four phases: immediate, at the minimum delay, backing off, at the maximum delay.
struct RetryPolicy {
  std::int64_t min_delay_s = 20;
  std::int64_t max_delay_s = 20;
  std::int64_t retries = 3;  // of all phases
  std::int64_t no_delay_retries = 0;
  std::int64_t min_delay_retries = 0;
  std::int64_t max_delay_retries = 0;
  std::string backoff = "linear";

  // The delay before a retry, counted from 1, or nothing if the retries are used up.
  std::optional<Millis> delay(std::int64_t retry) const;

  static RetryPolicy for_queues() { return {1, 20, 100'015, 3, 2, 100'000, "exponential"}; }
};

inline constexpr std::string_view default_content_type = "text/plain; charset=UTF-8";

struct DeliveryPolicy {
  RetryPolicy retry;
  std::int64_t receives_per_second_max = 0;  // 0 means unlimited
  std::string content_type{default_content_type};
  bool overrides_disabled = false;

  // An empty text stands for no policy.
  static DeliveryPolicy of_topic(std::string_view text);
  DeliveryPolicy for_subscription(std::string_view text) const;

  // The values of the attribute EffectiveDeliveryPolicy.
  std::string topic_json() const;
  std::string subscription_json() const;
};

}  // namespace canopy::topic
