// A group's state as bytes of its own, for disks: as it is in messages. Pure
// functions.
//
// This is a stored format, because data directories and the logs of durable groups hold it.
// Bytes that were written once must stay readable.
#pragma once

#include <string>
#include <string_view>

#include "overlay/wire/frame.hpp"
#include "overlay/wire/scribe_messages.hpp"

namespace canopy::wire {

// The names are within their limits.
std::string encode_state(GroupState state);
Decoded<GroupState> decode_state(std::string_view bytes);

}  // namespace canopy::wire
