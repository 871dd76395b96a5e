#include "overlay/peer/subscriptions/head_starts.hpp"

namespace canopy::node {
namespace {

// A burst of subscriptions is slow without any failure, and head starts would add to its cost.
constexpr std::size_t head_starts_max = 256;

}  // namespace

void HeadStarts::consider(Done start) {
  host_.after(patience, [this, start = std::move(start)] {
    if (open_.size() < head_starts_max && interest_.index().uses_routes()) start();
  });
}

void HeadStarts::begin(std::uint64_t& ticket) {
  if (ticket != 0) return;
  ticket = ++last_ticket_;
  open_.insert(ticket);
}

void HeadStarts::end(std::uint64_t& ticket) {
  const bool was_open = open_.erase(ticket) != 0;
  ticket = 0;
  if (!was_open) return;
  while (!waiters_.empty() && (open_.empty() || waiters_.front().ticket < *open_.begin())) {
    interest_.when_confirmed(std::move(waiters_.front().done));
    waiters_.pop_front();
  }
}

void HeadStarts::mark(detail::SubscriptionState& subscription) const {
  subscription.known_to =
      interest_.has_few_owners() ? detail::KnownTo::owners : detail::KnownTo::receivers;
}

void HeadStarts::when_complete(Done done) {
  if (open_.empty()) return interest_.when_confirmed(std::move(done));
  waiters_.push_back({last_ticket_, std::move(done)});
}

void HeadStarts::when_known(const Done& done) {
  const auto pending = std::make_shared<Done>(done);
  const auto once = [pending] {
    const Done call = std::exchange(*pending, nullptr);
    if (call) call();
  };
  when_complete(once);
  host_.after(patience, [this, pending, once] {
    if (*pending) interest_.send_directly(once);
  });
}

}  // namespace canopy::node
