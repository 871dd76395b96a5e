// The calls that only read a log, READ and SEEK. Pure functions.
#pragma once

#include "gateway/durable/layout.hpp"

namespace canopy::durable {

queue::ReadRecords records_to_read(const durable::Call& call);
durable::Answer answer_read(const durable::Call& call, queue::Records found);

}  // namespace canopy::durable
