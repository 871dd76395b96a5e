#include "storage/queue/handlers/listed_counts.hpp"

#include <fmt/format.h>

#include "base/codec/bytes.hpp"
#include "storage/queue/format/keys.hpp"

namespace canopy::queue {

namespace {

bool is_counted_here(const State& state, QueueNumber number) {
  if (state.frozen.contains(number)) return false;
  if (!state.config.sharding) return true;
  const auto definition =
      decode_definition(read(state.reader, keys::of(keys::definition, number)).value_or(""));
  return definition && definition->read_shards() == 1;
}

bool is_stored_as_empty(const State& state, QueueNumber number) {
  const auto record = read(state.reader, keys::of(keys::counters, number));
  const auto counters = record ? decode_counters(*record) : Counters();
  return counters && counters->messages == 0;
}

}  // namespace

void add_listed_counts(State& state, ListQueuesResult& page) {
  for (const QueueName& name : page.queues) {
    const auto record = read(state.reader, keys::of(keys::name, name));
    if (!record) continue;
    const QueueNumber number = ByteReader(*record).u64();
    if (!is_counted_here(state, number)) continue;
    if (is_stored_as_empty(state, number))
      page.counts[name.name] = "0 0 0";
    else if (Queue* queue = state.find(number))
      page.counts[name.name] =
          fmt::format("{} {} {}", queue->visible(state.now), queue->in_flight(state.now),
                      queue->delayed.count(state.now));
  }
}

}  // namespace canopy::queue
