// One subscription of a command, from its first Join on. The library keeps it going across outages.
#pragma once

#include "canopy/daemon/client.hpp"

namespace canopy::tools {

class Subscriber {
 public:
  // Starts to join. The event loop calls `joined` with the outcome.
  Subscriber(Client& client, const GroupName& group, JoinOptions options,
             client::SubscriberTerms terms, std::function<void(error_code)> joined)
      : joining_(client::posted<Subscription>(
            client.io(), [weak = std::weak_ptr(subscription_), joined = std::move(joined)](
                             error_code error, Subscription made) {
              const auto subscription = weak.lock();
              if (!subscription) return;
              *subscription = std::move(made);
              joined(error);
            })) {
    client.library().join_with(group, std::move(options), std::move(terms), joining_);
  }
  ~Subscriber() { joining_->claim(); }
  Subscriber(const Subscriber&) = delete;
  Subscriber& operator=(const Subscriber&) = delete;

  bool has_joined() const noexcept { return static_cast<bool>(*subscription_); }
  Subscription& subscription() const noexcept { return *subscription_; }
  // Only once it has joined.
  client::FeedQueue& queue() const {
    return static_cast<client::FeedQueue&>(detail::SubscriptionState::of(*subscription_));
  }

 private:
  const std::shared_ptr<Subscription> subscription_ = std::make_shared<Subscription>();
  const std::shared_ptr<Promise<Subscription>> joining_;
};

}  // namespace canopy::tools
