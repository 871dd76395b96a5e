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
  if (ticket == 0) open_.insert(ticket = ++last_ticket_);
}

void HeadStarts::end(std::uint64_t& ticket) {
  if (open_.erase(std::exchange(ticket, 0)) == 0) return;
  for (; !waiters_.empty() && (open_.empty() || waiters_.front().first < *open_.begin());
       waiters_.pop_front())
    interest_.when_confirmed(std::move(waiters_.front().second));
}

void HeadStarts::mark(detail::SubscriptionState& subscription) const {
  subscription.known_to =
      interest_.has_few_owners() ? detail::KnownTo::owners : detail::KnownTo::receivers;
}

void HeadStarts::when_complete(Done done) {
  if (open_.empty()) return interest_.when_confirmed(std::move(done));
  waiters_.emplace_back(last_ticket_, std::move(done));
}

void HeadStarts::when_known(const Done& done) {
  const auto pending = std::make_shared<Done>(done);
  const auto once = [pending] {
    if (const Done call = std::exchange(*pending, nullptr)) call();
  };
  when_complete(once);
  host_.after(patience, [this, pending, once] {
    if (*pending) interest_.send_directly(once);
  });
}

}  // namespace canopy::node
