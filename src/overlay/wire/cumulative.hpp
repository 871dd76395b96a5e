// Lets one receipt or acknowledgement stand for those of consecutive requests.
//
// Only messages that wait for a link next to each other are merged, so nothing is delayed and the
// order stays the same. The receiver handles them one by one again.
#pragma once

#include <utility>

#include "overlay/wire/message.hpp"

namespace canopy::wire {

// Extends `last` so that it also says what `next` does, and returns whether that is possible.
bool absorb(Message& last, const Message& next);

// Calls `visit` with each of the messages that an AnycastReceipt or a ReplyAck stands for.
template <class Cumulative, class Visit>
void for_each_absorbed(Cumulative message, const Visit& visit) {
  const int following = std::exchange(message.following, 0);
  for (int index = 0; index <= following; ++index) {
    visit(std::as_const(message));
    ++message.id.sequence;
    if constexpr (requires { message.serial; }) ++message.serial;
  }
}

}  // namespace canopy::wire
