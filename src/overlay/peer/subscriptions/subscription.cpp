// The public handle of a subscription.
#include "base/process.hpp"
#include "overlay/peer/subscriptions/subscription_state.hpp"

namespace canopy {

Subscription::Subscription(std::shared_ptr<detail::SubscriptionState> state) noexcept
    : state_(std::move(state)) {}

Subscription& Subscription::operator=(Subscription&& other) noexcept {
  if (this != &other) {
    leave();
    state_ = std::move(other.state_);
  }
  return *this;
}

Subscription::~Subscription() { leave(); }

void Subscription::leave() noexcept {
  if (state_) state_->home.is_parent() ? void(immortal(state_)) : state_->leave();
}

void Subscription::drain() {
  if (state_ && !state_->home.is_parent()) state_->drain();
}

GroupName Subscription::group() const { return state_ ? state_->group() : GroupName{}; }

GroupMode Subscription::mode() const noexcept {
  return state_ ? state_->mode() : GroupMode::best_effort;
}

std::uint64_t Subscription::lost() const noexcept { return state_ ? state_->lost() : 0; }

StreamPosition Subscription::position() const {
  return state_ && !state_->home.is_parent() ? state_->position() : StreamPosition{};
}

}  // namespace canopy
