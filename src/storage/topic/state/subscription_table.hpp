// The subscriptions of one topic in memory, with their indexes and totals.
#pragma once

#include <array>
#include <map>
#include <string>

#include "storage/topic/state/subscription.hpp"

namespace canopy::topic {

class SubscriptionTable {
 public:
  // Adds the subscription, or replaces the one with its number. Its address stays the same.
  const Subscription& put(Subscription subscription);
  void erase(std::uint64_t number);

  const std::map<std::uint64_t, Subscription>& all() const noexcept { return by_number_; }
  const Subscription* find(std::uint64_t number) const;
  const Subscription* find_by_arn(const std::string& arn) const;
  const Subscription* find_by_endpoint(const Subscription& like) const;

  std::size_t count(Subscription::State state) const {
    return by_state_.at(static_cast<std::size_t>(state));
  }
  std::size_t filter_policies() const noexcept { return filter_policies_; }
  // Whether a subscription takes envelopes instead of raw messages.
  bool wants_envelopes() const noexcept { return with_envelope_ != 0; }

 private:
  using Index = std::map<std::string, std::uint64_t>;

  const Subscription* look_up(const Index& index, const std::string& key) const;
  void add_to_totals(const Subscription& subscription, int change);

  std::map<std::uint64_t, Subscription> by_number_;
  Index by_arn_;
  Index by_endpoint_;
  std::array<std::size_t, 3> by_state_{};
  std::size_t filter_policies_ = 0;
  std::size_t with_envelope_ = 0;
};

}  // namespace canopy::topic
