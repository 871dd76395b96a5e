// The stored record of a standard message's receives:
//
//   varint count | zigzag first received | the fields of command::Hold, if it is in flight
#pragma once

#include <string>
#include <string_view>

#include "storage/queue/format/command.hpp"

namespace canopy::queue {

std::string encode(const command::ReceiveNote& note);
// Throws as damaged() does.
command::ReceiveNote decode_receive_note(const Position& at, std::string_view bytes);

}  // namespace canopy::queue
