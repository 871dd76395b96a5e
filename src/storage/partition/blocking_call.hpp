// Calls the queue service and waits for the outcome. For start-up, never for the service's thread.
#pragma once

#include <string>

#include "storage/partition/service.hpp"

namespace canopy::node {

// Acts as the account's root user.
queue::Outcome call_and_wait(gateway::Service& service, const std::string& account,
                             queue::Action action);

}  // namespace canopy::node
