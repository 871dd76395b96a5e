// Sends messages to a queue on a topic's behalf, so that the queue's policy applies.
#pragma once

#include <vector>

#include "topic/state/topic.hpp"

namespace canopy::topic {

inline bool is_fifo(const queue::QueueName& queue) { return queue.name.ends_with(".fifo"); }

void send_to_queue(Topic& topic, const queue::QueueName& target,
                   std::vector<queue::SendEntry> entries, OnAttempts done);

}  // namespace canopy::topic
