// Adds message counts to a page of ListQueues, which saves `canopy queue ls` a call for each queue.
#pragma once

#include "storage/queue/state/state.hpp"

namespace canopy::queue {

// Leaves out sharded queues and those that are being migrated. Empty queues are not loaded.
void add_listed_counts(State& state, ListQueuesResult& page);

}  // namespace canopy::queue
