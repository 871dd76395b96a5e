// What hosts and routers need to know about an action.
#pragma once

#include "storage/queue/api/actions.hpp"

namespace canopy::queue {

// The memory that an action's messages take, roughly.
std::size_t payload_bytes(const Action& action);

// For --create-on-first-use: the queue that the action creates, or null, and how it is created.
const QueueName* made_by_use(const Action& action);
CreateQueue default_creation(const QueueName& name);

}  // namespace canopy::queue
