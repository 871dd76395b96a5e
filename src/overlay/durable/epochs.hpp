// Tells which history a position of a log belongs to. Pure functions.
//
// A log cannot tell a restart from a restore of a plain copy. Therefore every opening of its store
// starts a new epoch with its first append, like a timeline in PostgreSQL. The head lists the
// epochs with their first positions. An epoch and a position identify one message, and a reader
// that holds them can tell whether the log still continues from there.
//
// Messages that precede the listed epochs have the log's original epoch, Head::epoch. Stored
// logs, positions and cursors from before there were epochs use that one for every message.
#pragma once

#include <canopy/flow.hpp>

#include "overlay/wire/durable_messages.hpp"

namespace canopy::durable {

constexpr int epochs_max = 64;

// Starts an epoch at the next position, unless `writer` has started the current one. `writer` is a
// random number that identifies this opening of the store, and `now` is in Unix milliseconds.
void begin_epoch(Head& head, std::uint64_t writer, std::uint64_t now);

// The position together with the epoch of its message.
StreamPosition position_in(const Head& head, std::uint64_t sequence);

// Whether the epoch belongs to this log, and not to an earlier one of the same name.
bool is_of_log(const Head& head, std::uint64_t epoch);

// How many messages the log shares with the history that ends at `end`. Less than `end.sequence`
// means that the log has gone back.
std::uint64_t shared_length(const Head& head, const StreamPosition& end);

// Like shared_length(), but for a position from a client. The client may have stored it before logs
// had several epochs, so the original epoch is accepted for every message.
std::uint64_t resumable_length(const Head& head, const StreamPosition& end);

// Whether a position from a client is part of the log's history.
bool contains(const Head& head, const StreamPosition& position);

}  // namespace canopy::durable
