// Gives a log another name within its partition (overlay/durable/rivals.hpp).
//
// The records are copied page by page. The head comes last, so the copy is no log until it is
// complete, and the original is deleted only then. An interrupted attempt can simply be repeated.
#pragma once

#include "gateway/durable/logs.hpp"

namespace canopy::durable {

// Carries out a SET_ASIDE call. Nothing else may write to the log meanwhile, and the partition must
// outlive `done`. If it runs out of room, the copy is removed and the error is over_limit.
void rename_log(const Partition& partition, const queue::QueueName& log, const durable::Call& call,
                OnOutcome done);

}  // namespace canopy::durable
