#include "storage/queue/state/queue.hpp"

#include <algorithm>

#include "storage/queue/format/message_record.hpp"

namespace canopy::queue {

void Queue::count_delayed(const store::Reader& reader, Millis now, std::size_t bytes_max) {
  delayed.clear();
  if (fifo() && settings.delay_ms == 0) return;
  const keys::Table table = fifo() ? keys::fifo_message : keys::message;
  const QueueNumber queue = number();
  constexpr std::size_t steps_per_seek = 16;
  const std::string end = keys::after(keys::of(table, queue));
  auto cursor = reader.range(keys::of(table, queue), end);
  for (std::size_t bytes = 0, due = 0; cursor->valid() && bytes < bytes_max;) {
    bytes += cursor->key().size() + cursor->value().size();
    if (table == keys::message) {
      const Position at = keys::position_of(cursor->key());
      delayed.add(at.time, now);
      // A lane is sorted by time, so its backlog can be skipped.
      if (at.time <= now && ++due % steps_per_seek == 0) {
        cursor = reader.range(keys::of(table, queue, Position{at.lane, now + 1, 0}), end);
        continue;
      }
    } else if (const auto times = times_of(cursor->value())) {
      const bool in_flight = fifo_messages->received_at(keys::last_number_of(cursor->key())) != 0;
      if (!in_flight) delayed.add(fifo_messages->delay_end(*times), now);
    }
    cursor->next();
  }
  check(*cursor);
}

Queue::Queue(Definition from, const Counters& counted, const Limits& limits,
             const store::Reader& reader, Millis now)
    : definition(std::move(from)), counters(counted) {
  if (definition.fifo()) {
    fifo_messages =
        std::make_unique<FifoMessages>(definition.number, limits, reader, counters.head, now);
  } else {
    standard_messages =
        std::make_unique<StandardMessages>(definition.number, limits, reader, counters, now);
  }
  read_settings(limits);
  if (counters.delayed_until <= now) return;
  count_delayed(reader, now, limits.load_bytes_max);
  // The last leader may have stopped before it had applied a shorter delay to all groups.
  if (fifo() && definition.modified + limits.delay_s().max * second_ms > now)
    fifo_messages->review_delays();
}

void Queue::read_settings(const Limits& limits) {
  settings = settings_of(definition.attributes, definition.fifo(), limits);
  if (fifo_messages) fifo_messages->set_delay(settings.delay_ms, definition.delay_changed());
  if (definition.scope_changed != 0) {
    settings.scope_from = definition.scope_changed + limits.scope_change_ms;
  }
  policy.reset();
  const auto found = definition.attributes.find("Policy");
  if (found != definition.attributes.end()) policy = Policy::parse(found->second);
}

std::uint64_t Queue::visible(Millis now) {
  const std::uint64_t hidden = in_flight(now) + delayed.count(now);
  return counters.messages - std::min(counters.messages, hidden);
}

}  // namespace canopy::queue
