// Converts between the table's types and the messages of proto/interest.proto.
#pragma once

#include "overlay/interest/entry.hpp"
#include "overlay/wire/interest_messages.hpp"

namespace canopy::interest {

// Returns at least 1, because an age of 0 marks an entry as a change that has just been made.
std::uint32_t age_ms(MonoTime since, MonoTime now);

void write_owner(const PeerDescriptor& peer, pb::Owner& to);
// Neither this function nor read_filter() converts Filter::owner and Filter::since.
void write_filter(const Filter& filter, pb::Filter& to);

// These two give a valid result for any entry, even for a malformed one.
FilterKind kind_of(const pb::Filter& entry) noexcept;
FilterStage stage_of(const pb::Filter& entry) noexcept;
Filter read_filter(const pb::Filter& entry);

}  // namespace canopy::interest
