// Sends messages to a queue on a topic's behalf, so that the queue's policy applies.
#pragma once

#include <vector>

#include "storage/topic/state/topic.hpp"

namespace canopy::topic {

inline bool is_fifo(const queue::QueueName& queue) { return queue.name.ends_with(".fifo"); }

enum class QueueRole { subscriber, subscriber_with_dead_letters, dead_letters };

inline QueueRole role_of(const Subscription& subscription) {
  return subscription.dead_letter_queue ? QueueRole::subscriber_with_dead_letters
                                        : QueueRole::subscriber;
}

void send_to_queue(Topic& topic, const queue::QueueName& target,
                   std::vector<queue::SendEntry> entries, OnAttempts done, QueueRole role);

// Finds out whether the queue would refuse the topic's messages. `done` gets the reason, or an
// empty string if the queue accepts them or cannot be asked.
void check_queue(const Topic& topic, const queue::QueueName& target,
                 std::function<void(const std::string&)> done);

}  // namespace canopy::topic
