// A *run* is a batch on its way to a subscriber. It is one Message that has the id and position of
// the batch's first message, and the encoded batch as its payload. Individual Message values are
// built only when the application asks for them. A run of one is an ordinary Message.
//
// A mixed run has an empty group name, and its payload is a named batch (named_batch.hpp). If it
// has `last` and no position, it is a *value run*, whose payload is as in value_batch.hpp instead.
#pragma once

#include <cstdint>
#include <functional>
#include <vector>

#include <canopy/message.hpp>

#include "overlay/wire/batch.hpp"

namespace canopy::node {

struct Run {
  Message message;
  std::uint32_t count = 0;
};

// The argument must be a mixed run.
inline bool is_value_run(const Message& run) { return run.last && run.position == 0; }

// Removes the first `taken` of the run's `count` messages, and appends them to `events` unless that
// is null. `count` must be above 1, and the contents must be valid.
void take_from_run(Message& run, std::uint32_t count, std::uint32_t taken,
                   std::vector<Event>* events);
// Builds all messages of a run. `count` may be 1.
std::vector<Event> events_of(Message&& run, std::uint32_t count);

// Makes a run of the well-formed messages of a named batch. Its count is 0 if there are none.
// `common` has their creator and publisher.
Run run_of_named(Message common, const wire::Batch& batch, std::size_t payload_bytes_max);

// Makes a run of a value batch. Its count is 0 if the batch is malformed.
Run run_of_values(std::string creator, const Payload& batch, std::uint32_t count);

// Divides a mixed run into runs with one name and consecutive ids.
void split_mixed_run(const Message& run, std::uint32_t count,
                     const std::function<void(const Message&, std::uint32_t)>& visit);

}  // namespace canopy::node
