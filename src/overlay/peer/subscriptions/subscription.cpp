// The public handle of a subscription, and the ways from that handle to its queue.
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
  if (!state_) return;
  if (state_->home.is_parent()) {
    immortal(state_);  // The child of a fork() must neither use nor destroy an inherited queue.
  } else {
    state_->leave();
  }
}

void Subscription::drain() {
  if (state_ && !state_->home.is_parent()) state_->drain();
}

GroupName Subscription::group() const { return state_ ? state_->group() : GroupName{}; }

GroupMode Subscription::mode() const noexcept {
  return state_ ? state_->mode() : GroupMode::best_effort;
}

std::uint64_t Subscription::lost() const noexcept { return state_ ? state_->lost() : 0; }

ResumePosition Subscription::position() const {
  return state_ && !state_->home.is_parent() ? state_->resume_position() : ResumePosition{};
}

namespace detail {

SubscriptionReader& SubscriptionReader::of(const Subscription& subscription) {
  return SubscriptionState::of(subscription);
}

std::shared_ptr<SubscriptionReader> SubscriptionReader::share(const Subscription& subscription) {
  return SubscriptionState::of(subscription).shared_from_this();
}

void SubscriptionReader::track(QueueRoom& room, std::shared_ptr<ClientProgress> client) {
  SubscriptionState::attach(room, std::move(client));
}

}  // namespace detail
}  // namespace canopy
