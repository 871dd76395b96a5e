#include "storage/topic/delivery/http_outbox.hpp"

#include <algorithm>

#include <fmt/format.h>

namespace canopy::topic {

namespace {

constexpr std::size_t window_max = 32;
constexpr Millis throttle_slack = 10;  // lets the average rate make up for late timers
constexpr Millis probes_per_suspension = 10;

queue::RateLimit failure_budget(const TopicLimits& limits) {
  return {limits.suspension_failures - 1, 60 * second_ms};
}

}  // namespace

HttpOutbox::HttpOutbox(Topic& topic, std::uint64_t id, const Subscription& subscription,
                       Settle settle)
    : Outbox(topic, id, topic.context.http_requests, std::move(settle)),
      subscription_(subscription),
      tolerated_failures_(failure_budget(topic.limits)) {}

bool HttpOutbox::has_capacity() const {
  return in_flight_ == 0 || (in_flight_ < window_ && slots_.has_spare());
}

Millis HttpOutbox::earliest_start() const {
  return std::min(paused_until_, next_probe().value_or(paused_until_));
}

void HttpOutbox::start(const Slot& slot) {
  const DeliveryPolicy policy = topic_.delivery_policy(subscription_);
  if (const auto time = next_probe(); time && *time <= topic_.host.now())
    return take_probe([this, policy, slot](std::vector<Backlog::Entry>& entries) {
      for (const Backlog::Entry& entry : entries) post(entry, policy, slot, true);
    });
  std::vector<Slot> slots{slot};
  while (in_flight_ + slots.size() < window_ && slots_.has_spare()) slots.push_back(slots_.take());
  take(slots.size(), [this, policy, slots](std::vector<Backlog::Entry>& entries) {
    for (std::size_t i = 0; i < entries.size(); ++i) attempt(entries[i], policy, slots[i]);
  });
}

void HttpOutbox::attempt(const Backlog::Entry& entry, const DeliveryPolicy& policy,
                         const Slot& slot) {
  const Millis now = topic_.host.now();
  if (now < paused_until_) return backlog_.put_back(entry.key);
  // An endpoint that has worked during the retention period gets to see every message once.
  const bool dead =
      topic_.host.age(last_response_) > topic_.limits.http_retention.count() * second_ms;
  if (is_overdue(entry.delivery) && (dead || entry.delivery.failures != 0))
    return settle(entry, {Attempt::failed, "it expired while the endpoint was failing"});
  post(entry, policy, slot, false);
}

void HttpOutbox::post(const Backlog::Entry& entry, const DeliveryPolicy& policy, const Slot& slot,
                      bool probe) {
  if (policy.receives_per_second_max != 0) {
    throttled_until_ = std::max<double>(throttled_until_, topic_.host.now() - throttle_slack) +
                       static_cast<double>(second_ms) / policy.receives_per_second_max;
    paused_until_ = std::max(paused_until_, static_cast<Millis>(throttled_until_));
  }
  ++in_flight_;
  topic_.host.post(request_for(entry.delivery, policy),
                   lifetime_.guard([this, entry, slot, probe](const Attempt& result) {
                     finish(entry, result, probe);
                   }));
}

void HttpOutbox::finish(Backlog::Entry entry, const Attempt& attempt, bool probe) {
  --in_flight_;
  if (attempt.verdict != Attempt::retry) {
    note_response();
    settle(entry, attempt);
    return poll();
  }
  topic_.note_failure(subscription_, attempt.reason);
  // Overdue messages cause no suspension, or the backlog could grow without limit.
  const bool counts = probe || (entry.delivery.failures == 0 && !is_overdue(entry.delivery));
  if (probe) {
    postpone_probe();
    topic_.count(Count::retried);
    backlog_.put_back(entry.key);
  } else {
    retry(std::move(entry), attempt);
  }
  if (counts) note_failure(attempt.reason);
  // The second request lets other messages pass one on which the endpoint hangs.
  window_ = failures_ > 1 ? 1 : 2;
  poll();
}

void HttpOutbox::retry(Backlog::Entry entry, const Attempt& attempt) {
  const auto delay = topic_.delivery_policy(subscription_).retry.delay(++entry.delivery.failures);
  if (!delay) return settle(entry, attempt);
  topic_.count(Count::retried);
  backlog_.add(entry.delivery, topic_.host.now() + jittered(*delay));
  backlog_.remove(entry.key);
}

void HttpOutbox::note_response() {
  failures_ = 0;
  tolerated_failures_ = failure_budget(topic_.limits);
  window_ = std::min(window_ + 1, window_max);
  paused_until_ = static_cast<Millis>(throttled_until_);
  no_probe_until_ = 0;
  last_response_ = topic_.host.now();
}

void HttpOutbox::note_failure(const std::string& reason) {
  if (++failures_ == 1)
    topic_.host.warn(fmt::format("a request for {} failed: {}", subscription_.arn, reason));
  const Millis now = topic_.host.now();
  const auto seconds = topic_.limits.suspension.count();
  const bool suspended = paused_until_ > std::max(now, static_cast<Millis>(throttled_until_));
  if (seconds == 0 || suspended || tolerated_failures_.admit(now)) return;
  if (next_probe() && no_probe_until_ <= now) return;  // the probe decides
  tolerated_failures_ = failure_budget(topic_.limits);
  paused_until_ = now + seconds * second_ms;
  postpone_probe();
  topic_.count(Count::suspensions);
  topic_.host.warn(fmt::format("{} is suspended for {} s: {}", subscription_.arn, seconds, reason));
}

std::optional<Millis> HttpOutbox::next_probe() const {
  if (failures_ < topic_.limits.suspension_failures || topic_.limits.suspension.count() == 0 ||
      !backlog_.has_probe())
    return std::nullopt;
  return std::max(no_probe_until_, static_cast<Millis>(throttled_until_));
}

void HttpOutbox::postpone_probe() {
  no_probe_until_ =
      topic_.host.now() + topic_.limits.suspension.count() * second_ms / probes_per_suspension;
}

bool HttpOutbox::is_overdue(const Delivery& delivery) const {
  return failures_ >= topic_.limits.suspension_failures &&
         topic_.host.age(delivery.time) > topic_.limits.http_retention.count() * second_ms;
}

HttpPost HttpOutbox::request_for(const Delivery& delivery, const DeliveryPolicy& policy) const {
  const bool subscribes = delivery.type == MessageType::subscription_confirmation;
  std::vector<std::string> headers{
      fmt::format("x-amz-sns-message-type: {}", type_name(delivery.type)),
      "x-amz-sns-message-id: " + delivery.message_id,
      "x-amz-sns-topic-arn: " + topic_.arn,
      fmt::format("Content-Type: {}", subscribes ? default_content_type : policy.content_type),
      "User-Agent: Amazon Simple Notification Service Agent",
      "Accept-Encoding: gzip,deflate"};
  if (!subscribes) headers.push_back("x-amz-sns-subscription-arn: " + subscription_.arn);
  if (delivery.raw) headers.emplace_back("x-amz-sns-rawdelivery: true");
  return {subscription_.endpoint, std::move(headers), delivery.content.body};
}

}  // namespace canopy::topic
