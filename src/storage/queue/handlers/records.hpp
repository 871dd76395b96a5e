// Hidden queues and their records, in which extensions keep their state.
#pragma once

#include "storage/queue/api/actions.hpp"
#include "storage/queue/state/state.hpp"

namespace canopy::queue {

Outcome read_records(State& state, const ReadRecords& request, const Caller& caller);
Prepared prepare_records(State& state, WriteRecords request, const Caller& caller);
Outcome write_records(State& state, command::WriteRecords write);

ListQueuesResult list_hidden_queues(const store::Reader& reader, const ListHiddenQueues& request);

}  // namespace canopy::queue
