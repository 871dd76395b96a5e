// The requests that one subscription of a client has received and not yet answered. For the node's
// thread.
#pragma once

#include "base/promise.hpp"
#include "node/client/answers.hpp"
#include "node/client/connection/uplink.hpp"
#include "overlay/peer/subscriptions/open_request.hpp"

namespace canopy::client {

class OwedReplies : public std::enable_shared_from_this<OwedReplies> {
 public:
  // It serves one Join. `settled` is called after each reply.
  OwedReplies(Uplink& uplink, std::uint64_t join, std::function<void()> settled)
      : uplink_(uplink), join_(join), settled_(std::move(settled)) {}

  WantedReply open(const control::Message& message,
                   const std::shared_ptr<detail::SubscriptionState>& queue,
                   std::shared_ptr<const peer::HostHandle> host);
  // Nobody waits for the reply any more.
  void end(const wire::MessageId& id, error_code reason);
  // The Join is over.
  void end_all();
  bool empty() const noexcept { return open_.empty(); }

  static void reply(Uplink& uplink, const std::shared_ptr<detail::OpenRequest>& request,
                    Buffer content, std::uint32_t status, const std::shared_ptr<Promise<>>& done);

 private:
  struct Origin;

  control::RequestEnvelope reply_to(const wire::MessageId& id, Buffer content) const;
  void decline(const wire::MessageId& id);

  Uplink& uplink_;
  const std::uint64_t join_;
  const std::function<void()> settled_;
  std::map<wire::MessageId, std::weak_ptr<detail::OpenRequest>> open_;
};

}  // namespace canopy::client
