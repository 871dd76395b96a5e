#include "storage/topic/state/subscription_table.hpp"

namespace canopy::topic {

namespace {

std::string endpoint_key(const Subscription& subscription) {
  return subscription.protocol + ' ' + subscription.endpoint;
}

}  // namespace

const Subscription& SubscriptionTable::put(Subscription subscription) {
  if (const Subscription* previous = find(subscription.number)) add_to_totals(*previous, -1);
  add_to_totals(subscription, 1);
  by_arn_[subscription.arn] = by_endpoint_[endpoint_key(subscription)] = subscription.number;
  Subscription& stored = by_number_[subscription.number];
  return stored = std::move(subscription);
}

void SubscriptionTable::erase(std::uint64_t number) {
  const Subscription& subscription = by_number_.at(number);
  add_to_totals(subscription, -1);
  by_arn_.erase(subscription.arn);
  by_endpoint_.erase(endpoint_key(subscription));
  by_number_.erase(number);
}

const Subscription* SubscriptionTable::find(std::uint64_t number) const {
  const auto found = by_number_.find(number);
  return found == by_number_.end() ? nullptr : &found->second;
}

const Subscription* SubscriptionTable::find_by_arn(const std::string& arn) const {
  return look_up(by_arn_, arn);
}

const Subscription* SubscriptionTable::find_by_endpoint(const Subscription& like) const {
  return look_up(by_endpoint_, endpoint_key(like));
}

const Subscription* SubscriptionTable::look_up(const Index& index, const std::string& key) const {
  const auto found = index.find(key);
  return found == index.end() ? nullptr : find(found->second);
}

void SubscriptionTable::add_to_totals(const Subscription& subscription, int change) {
  by_state_.at(static_cast<std::size_t>(subscription.state)) += change;
  if (subscription.filter) filter_policies_ += change;
  if (!subscription.raw) with_envelope_ += change;
}

}  // namespace canopy::topic
