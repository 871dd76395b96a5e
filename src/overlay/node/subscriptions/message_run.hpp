// A batch on its way to a subscriber. It is one Message that has the id and position of the
// batch's first message, and the encoded batch as its payload. Individual Message values are built
// only when the application asks for them. A run of one is an ordinary Message.
#pragma once

#include <cstdint>
#include <vector>

#include <canopy/message.hpp>

namespace canopy::node {

// Removes the first `taken` of the run's `count` messages, and appends them to `events` unless that
// is null. `count` must be above 1, and the contents must be valid.
void take_from_run(Message& run, std::uint32_t count, std::uint32_t taken,
                   std::vector<Event>* events);

}  // namespace canopy::node
