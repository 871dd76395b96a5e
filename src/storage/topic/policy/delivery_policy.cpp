#include "storage/topic/policy/delivery_policy.hpp"

#include <array>
#include <cmath>

#include <boost/json/serialize.hpp>
#include <fmt/format.h>

#include "base/text.hpp"
#include "base/text/wildcard.hpp"
#include "storage/queue/api/json_members.hpp"
#include "storage/topic/api/parameters.hpp"
#include "storage/topic/api/rejection.hpp"

namespace canopy::topic {

namespace {

constexpr std::int64_t retry_seconds_max = 3'600;
constexpr std::int64_t retries_max = 100;

struct RetryField {
  std::string_view name;
  std::int64_t RetryPolicy::*member;
  std::int64_t min;
  std::int64_t max;
};

constexpr auto retry_fields = std::to_array<RetryField>({
    {"minDelayTarget", &RetryPolicy::min_delay_s, 1, retry_seconds_max},
    {"maxDelayTarget", &RetryPolicy::max_delay_s, 1, retry_seconds_max},
    {"numRetries", &RetryPolicy::retries, 0, retries_max},
    {"numMaxDelayRetries", &RetryPolicy::max_delay_retries, 0, retries_max},
    {"numNoDelayRetries", &RetryPolicy::no_delay_retries, 0, retries_max},
    {"numMinDelayRetries", &RetryPolicy::min_delay_retries, 0, retries_max},
});

Rejection invalid_delivery(std::string_view reason) {
  return invalid(fmt::format("DeliveryPolicy: {}", reason));
}

json::object delivery_document(std::string_view text) {
  auto document =
      parse_json_object(text.empty() ? "{}" : queue::without_null_members(std::string(text)));
  if (!document) throw invalid_delivery("failed to parse JSON.");
  return std::move(*document);
}

// A null member counts as missing.
const json::value* policy_member(const json::object& object, std::string_view name,
                                 json::kind kind) {
  const json::value* value = object.if_contains(name);
  if (value == nullptr || value->is_null()) return nullptr;
  if (value->kind() != kind) throw invalid_delivery(fmt::format("{} has the wrong type", name));
  return value;
}

json::object policy_section(const json::object& object, std::string_view name) {
  const json::value* section = policy_member(object, name, json::kind::object);
  return section == nullptr ? json::object() : section->get_object();
}

void read_integer(const json::object& object, std::string_view name, std::int64_t min,
                  std::int64_t max, std::int64_t& into) {
  const json::value* value = policy_member(object, name, json::kind::int64);
  if (value == nullptr) return;
  into = value->get_int64();
  if (into < min || into > max)
    throw invalid_delivery(fmt::format("{} must be between {} and {}", name, min, max));
}

RetryPolicy read_retry_policy(const json::object& section) {
  RetryPolicy policy;
  for (const RetryField& field : retry_fields)
    read_integer(section, field.name, field.min, field.max, policy.*field.member);
  if (const json::value* backoff = policy_member(section, "backoffFunction", json::kind::string))
    policy.backoff = queue::lowered(backoff->get_string());
  if (policy.backoff != "linear" && policy.backoff != "arithmetic" &&
      policy.backoff != "geometric" && policy.backoff != "exponential")
    throw invalid_delivery("backoffFunction must be linear, arithmetic, geometric or exponential");
  if (policy.min_delay_s > policy.max_delay_s)
    throw invalid_delivery("minDelayTarget must not exceed maxDelayTarget");
  if (policy.no_delay_retries + policy.min_delay_retries + policy.max_delay_retries >
      policy.retries)
    throw invalid_delivery("numRetries must be at least the total of the other retry counts");
  Millis total = 0;
  for (std::int64_t retry = 1; retry <= policy.retries; ++retry) total += *policy.delay(retry);
  if (total > retry_seconds_max * second_ms)
    throw invalid_delivery("the retries must not take more than 3600 seconds");
  return policy;
}

void overlay(DeliveryPolicy& policy, const json::object& retry, const json::object& throttle,
             const json::object& request) {
  if (!retry.empty()) policy.retry = read_retry_policy(retry);
  read_integer(throttle, "maxReceivesPerSecond", 1, INT32_MAX, policy.receives_per_second_max);
  if (const json::value* type = policy_member(request, "headerContentType", json::kind::string))
    policy.content_type = std::string(type->get_string());
  if (!is_valid_name(policy.content_type) || policy.content_type.find('/') == std::string::npos)
    throw invalid_delivery("headerContentType is not a media type");
}

json::object retry_json(const RetryPolicy& policy) {
  json::object object;
  for (const RetryField& field : retry_fields) object[field.name] = policy.*field.member;
  object["backoffFunction"] = policy.backoff;
  return object;
}

// The delay in seconds at step 0 to `last` of the backoff phase.
double backoff_seconds(const RetryPolicy& policy, double step, double last) {
  const auto min = static_cast<double>(policy.min_delay_s);
  const auto max = static_cast<double>(policy.max_delay_s);
  if (last == 0) return min;
  if (policy.backoff == "geometric") return min * std::pow(max / min, step / last);
  double share = step / last;
  if (policy.backoff == "arithmetic") share *= (step + 1) / (last + 1);
  if (policy.backoff == "exponential") share = (std::exp2(step) - 1) / (std::exp2(last) - 1);
  return min + (max - min) * share;
}

}  // namespace

std::optional<Millis> RetryPolicy::delay(std::int64_t retry) const {
  if (retry > retries) return std::nullopt;
  if (retry <= no_delay_retries) return 0;
  const std::int64_t first = no_delay_retries + min_delay_retries + 1;
  const std::int64_t last = retries - max_delay_retries;
  if (retry < first) return min_delay_s * second_ms;
  if (retry > last) return max_delay_s * second_ms;
  return std::llround(second_ms * backoff_seconds(*this, static_cast<double>(retry - first),
                                                  static_cast<double>(last - first)));
}

DeliveryPolicy DeliveryPolicy::of_topic(std::string_view text) {
  const json::object http = policy_section(delivery_document(text), "http");
  DeliveryPolicy policy;
  overlay(policy, policy_section(http, "defaultHealthyRetryPolicy"),
          policy_section(http, "defaultThrottlePolicy"),
          policy_section(http, "defaultRequestPolicy"));
  if (const auto* disabled = policy_member(http, "disableSubscriptionOverrides", json::kind::bool_))
    policy.overrides_disabled = disabled->get_bool();
  return policy;
}

DeliveryPolicy DeliveryPolicy::for_subscription(std::string_view text) const {
  DeliveryPolicy policy = *this;
  if (overrides_disabled || text.empty()) return policy;
  const json::object document = delivery_document(text);
  overlay(policy, policy_section(document, "healthyRetryPolicy"),
          policy_section(document, "throttlePolicy"), policy_section(document, "requestPolicy"));
  return policy;
}

std::string DeliveryPolicy::topic_json() const {
  json::object document;
  json::object& http = document["http"].emplace_object();
  http["defaultHealthyRetryPolicy"] = retry_json(retry);
  http["disableSubscriptionOverrides"] = overrides_disabled;
  if (receives_per_second_max != 0)
    http["defaultThrottlePolicy"].emplace_object()["maxReceivesPerSecond"] =
        receives_per_second_max;
  http["defaultRequestPolicy"].emplace_object()["headerContentType"] = content_type;
  return json::serialize(document);
}

std::string DeliveryPolicy::subscription_json() const {
  json::object document;
  document["healthyRetryPolicy"] = retry_json(retry);
  document["sicklyRetryPolicy"] = nullptr;
  json::value& throttle = document["throttlePolicy"];
  if (receives_per_second_max != 0)
    throttle.emplace_object()["maxReceivesPerSecond"] = receives_per_second_max;
  document["requestPolicy"].emplace_object()["headerContentType"] = content_type;
  document["guaranteed"] = false;
  return json::serialize(document);
}

}  // namespace canopy::topic
