// Reads the summaries of a partition's logs, a few at a time so that its other calls go on.
#pragma once

#include "gateway/durable/logs.hpp"
#include "overlay/durable/inventory.hpp"

namespace canopy::durable {

// `call` is as in Partition.
durable::LogShelf make_shelf(std::string pool, std::function<void(queue::Action, OnOutcome)> call);

}  // namespace canopy::durable
