// Hands a group's anycasts and requests to one of its subscriptions on this node. The public
// methods answer the calls of the same names in scribe::Events. On the overlay's thread.
#pragma once

#include <optional>

#include "overlay/peer/memberships/joined_groups.hpp"
#include "overlay/peer/memberships/message_decoder.hpp"
#include "overlay/peer/subscriptions/request_book.hpp"
#include "overlay/scribe/scribe.hpp"

namespace canopy::node {

class AnycastTakers {
 public:
  AnycastTakers(JoinedGroups& groups, const scribe::Scribe& scribe, RequestBook& requests,
                MessageDecoder& decoder)
      : groups_(groups), scribe_(scribe), requests_(requests), decoder_(decoder) {}

  scribe::AnycastRoom anycast_room(const Id& id, bool wants_reply, bool notify) const;
  bool anycast(const wire::Anycast& anycast);
  std::optional<std::uint32_t> anycast_batch(const wire::AnycastOffer& batch, std::uint32_t count);
  bool hold_request(const wire::Anycast& request);

 private:
  using State = Follower::State;

  bool give(Follower& follower, const wire::Anycast& anycast, Message& message);

  JoinedGroups& groups_;
  const scribe::Scribe& scribe_;
  RequestBook& requests_;
  MessageDecoder& decoder_;
};

}  // namespace canopy::node
