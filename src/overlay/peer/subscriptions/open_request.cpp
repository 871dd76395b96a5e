#include "overlay/peer/subscriptions/open_request.hpp"

#include "overlay/peer/common/values.hpp"

namespace canopy::detail {

OpenRequest::OpenRequest(const wire::MessageId& id,
                         const std::shared_ptr<SubscriptionState>& subscription,
                         std::shared_ptr<const peer::HostHandle> mailbox, Decline decline)
    : id_(id),
      subscription_(subscription),
      mailbox_(std::move(mailbox)),
      decline_(std::move(decline)) {
  subscription->request_begins();
}

void OpenRequest::decline() noexcept {
  if (home_.is_parent() || !claim()) return;
  settle();
  if (over_) return;
  const auto subscription = subscription_.lock();
  const bool leaving = !subscription || subscription->is_sealed();
  mailbox_->post_always([decline = decline_, id = id_, leaving] { decline(id, leaving); });
}

void OpenRequest::make_way() {
  const auto subscription = subscription_.lock();
  if (!subscription || !subscription->holds_requests()) return;
  settle();
  subscription->admit_requests();
}

void OpenRequest::revoke() noexcept {
  if (claim()) settle();
}

void OpenRequest::settle() noexcept {
  if (settled_.exchange(true)) return;
  if (const auto subscription = subscription_.lock()) subscription->request_ends();
}

void OpenRequest::end(boost::system::error_code reason) {
  over_ = true;
  settle();
  const auto subscription = subscription_.lock();
  if (subscription && handed_out_ && !claimed_)
    subscription->push(RequestEnded{node::to_message_id(id_), reason});
}

}  // namespace canopy::detail
