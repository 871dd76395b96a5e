#include "storage/topic/state/topic.hpp"

#include "base/number.hpp"
#include "storage/topic/message/trail.hpp"

namespace canopy::topic {

std::optional<queue::Policy> parse_topic_policy(std::string_view text) {
  static constexpr std::array<std::string_view, 2> keys{"sns:endpoint", "sns:protocol"};
  return queue::Policy::parse(text, keys);
}

Topic::Topic(Context& shared, TopicName topic_name, Task on_failure)
    : context(shared),
      host(shared.host),
      limits(shared.config.limits),
      name(std::move(topic_name)),
      arn(name.arn()),
      fifo(name.name.ends_with(".fifo")),
      journal(host, hidden_queue(name), std::move(on_failure)) {}

std::size_t Topic::message_bytes_max() const {
  return read_decimal<std::size_t>(attribute("MaximumMessageSize"))
      .value_or(limits.message_bytes_max);
}

DeliveryPolicy Topic::delivery_policy(const Subscription& subscription) const {
  return delivery_policy_.for_subscription(value_or(subscription.attributes, "DeliveryPolicy"));
}

void Topic::restore(Definition definition) {
  definition_ = std::move(definition);
  policy_ = parse_topic_policy(attribute("Policy"));
  delivery_policy_ = DeliveryPolicy::of_topic(attribute("DeliveryPolicy"));
  if (exists()) return;
  Usage& usage = context.usage_of(name);
  existence_.emplace(fifo ? usage.fifo_topics : usage.topics).set(1);
  filter_policies_.emplace(usage.filter_policies);
}

const Subscription& Topic::restore(Subscription subscription) {
  const Subscription& stored = subscriptions_.put(std::move(subscription));
  filter_policies_.value().set(subscriptions_.filter_policies());
  return stored;
}

void Topic::store(Definition definition) {
  journal.put(record_key(Table::definition), encode(definition));
  restore(std::move(definition));
}

const Subscription& Topic::store(Subscription subscription) {
  journal.put(record_key(Table::subscription, {subscription.number}),
              encode<SubscriptionRecord>(subscription));
  return restore(std::move(subscription));
}

void Topic::erase(std::uint64_t subscription) {
  journal.erase(record_key(Table::subscription, {subscription}));
  subscriptions_.erase(subscription);
  failing_.erase(subscription);
  filter_policies_.value().set(subscriptions_.filter_policies());
}

void Topic::note_failure(const Subscription& subscription, const std::string& reason) {
  last_failure_ =
      Failure{subscription.endpoint, reason.empty() ? "it is unavailable" : reason, host.now()};
  failing_[subscription.number] = *last_failure_;
}

void Topic::count_delivered(const Subscription& subscription, std::uint64_t amount) {
  count(Count::delivered, amount);
  if (amount != 0) failing_.erase(subscription.number);
}

const Topic::Failure* Topic::failure_of(const Subscription& subscription) const {
  const auto found = failing_.find(subscription.number);
  return found == failing_.end() ? nullptr : &found->second;
}

void Topic::count(Count what, std::uint64_t amount) {
  counts_.at(static_cast<std::size_t>(what)) += amount;
  host.count(what, amount);
}

void Topic::count_stopped(std::string_view trail, const std::string& place) {
  count(Count::loops);
  if (has_passed(trail, place)) return;
  count(Count::dropped);
  host.warn("dropped a message for " + place +
            ": its chain of topics and groups is too long to rule out a loop");
}

}  // namespace canopy::topic
