// The calls that only read a log: READ, READ_VALUES and SEEK. Pure functions.
#pragma once

#include "gateway/durable/layout.hpp"

namespace canopy::durable {

inline bool only_reads(const durable::Call& call) {
  return call.kind() == Call::READ || call.kind() == Call::READ_VALUES || call.kind() == Call::SEEK;
}

queue::ReadRecords records_to_read(const durable::Call& call);
durable::Answer answer_read(const durable::Call& call, queue::Records found);

}  // namespace canopy::durable
