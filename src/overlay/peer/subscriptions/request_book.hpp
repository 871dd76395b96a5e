// The requests that subscriptions of this node have, so that each learns when
// nobody waits for its reply any more. On the overlay's thread, but for what it
// hands out.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include <boost/system/error_code.hpp>

#include <canopy/message.hpp>

#include "overlay/peer/common/host.hpp"
#include "overlay/peer/subscriptions/open_request.hpp"
#include "overlay/scribe/request/request_map.hpp"

namespace canopy::node {

class RequestBook {
 public:
  using State = detail::SubscriptionState;

  // `decline` is called on the overlay's thread.
  RequestBook(std::shared_ptr<const peer::HostHandle> mailbox, detail::OpenRequest::Decline decline)
      : mailbox_(std::move(mailbox)), decline_(std::move(decline)) {}

  WantedReply issue(const wire::MessageId& id, std::uint32_t within_ms,
                    const std::shared_ptr<State>& subscription);
  // One of the subscriptions has replied or declined.
  void settled(const wire::MessageId& id);
  // Returns false if the request is not held by its subscription any more.
  bool take_back(const wire::MessageId& id);
  // Nobody waits for what is still to be replied to it.
  void over(const wire::MessageId& id, boost::system::error_code reason);

 private:
  struct Issued {
    std::weak_ptr<detail::OpenRequest> request;
    std::shared_ptr<State> subscription;  // which keeps its held requests after it has ended
  };

  std::shared_ptr<const peer::HostHandle> mailbox_;
  detail::OpenRequest::Decline decline_;
  scribe::RequestMap<std::vector<Issued>> open_;
};

}  // namespace canopy::node
