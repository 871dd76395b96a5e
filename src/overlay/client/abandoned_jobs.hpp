// Publishes the jobs again that a subscriber has left behind, and of which no daemon has a copy.
#pragma once

#include "overlay/client/feed_queue.hpp"
#include "overlay/client/publisher.hpp"

namespace canopy::client {

// Sends the first `count` of them to other members, and logs those that nobody takes.
void pass_on(Publisher& publisher, const JoinOptions& member,
             const std::vector<FeedQueue::Delivery>& jobs, std::uint64_t count);

}  // namespace canopy::client
