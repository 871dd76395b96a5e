#include "storage/queue/state/state.hpp"

#include <algorithm>

#include "base/codec/archive.hpp"
#include "base/codec/bytes.hpp"
#include "storage/queue/api/arn.hpp"
#include "storage/queue/api/shard_name.hpp"
#include "storage/queue/format/keys.hpp"
#include "storage/queue/state/authorization.hpp"
#include "storage/queue/state/name_search.hpp"
#include "storage/queue/state/relocation.hpp"

namespace canopy::queue {

Error queue_does_not_exist() {
  return {ErrorCode::queue_does_not_exist, "The specified queue does not exist."};
}

Error invalid_parameter(std::string message) {
  return {ErrorCode::invalid_parameter_value, std::move(message)};
}

ClockRecord decode_clock_record(std::string_view bytes) {
  auto record = unpack<ClockRecord>(Buffer::copy_of(bytes));
  if (!record) damaged("record of the clock");
  return *std::move(record);
}

State::State(MachineConfig with, const store::Reader& from)
    : config(std::move(with)),
      reader(from),
      tx(from),
      catalogue(tx, from, config.limits),
      random(config.seed) {
  if (const auto bytes = read(reader, keys::of(keys::service))) {
    const auto decoded = decode_service_record(*bytes);
    if (!decoded) damaged("record of the queue service");
    service = *decoded;
  }
  if (const auto bytes = read(reader, keys::of(keys::clock))) clock = decode_clock_record(*bytes);
  now = service.time;
  for (const auto& last : service.last_commands) {
    if (last.origin == config.origin) last_sequence = last.sequence;
  }
}

boost::system::result<Queue*, Error> State::open(const QueueName& name, const Caller& caller,
                                                 std::string_view action) {
  if (!caller.local && is_hidden(name)) return queue_does_not_exist();
  Queue* queue = catalogue.find(name, now);
  if (queue == nullptr) {
    if (auto relocated = relocation_error(tx, name)) return std::move(*relocated);
    Error error = queue_does_not_exist();
    if (!caller.local && name_searches.admit(now))
      error.log_hint = describe_other_locations(reader, name);
    return error;
  }
  if (frozen.contains(queue->number())) return being_migrated();
  if (auto denied = authorize(*queue, caller, action)) return std::move(*denied);
  return queue;
}

std::optional<const Queue*> State::find_anywhere(const QueueName& name) {
  if (is_shard(name) || is_hidden(name)) return nullptr;
  const Queue* queue = catalogue.find(name, now);
  if (queue != nullptr || !config.clustered) return queue;
  return remote.find(name, now);
}

std::vector<const Queue*> State::local_sources_of(const QueueName& target) {
  std::vector<const Queue*> sources;
  const std::string prefix = keys::of_source_prefix(arn_of(target));
  const auto cursor = reader.range(prefix, keys::after(prefix));
  for (; cursor->valid(); cursor->next()) {
    const Queue* source = find(keys::last_number_of(cursor->key()));
    if (source != nullptr && !is_shard(source->definition.name)) sources.push_back(source);
  }
  check(*cursor);
  return sources;
}

std::vector<const Queue*> State::sources_of(const QueueName& target) {
  return config.clustered ? remote.sources_of(target) : local_sources_of(target);
}

std::optional<Error> State::authorize(const Queue& queue, const Caller& caller,
                                      std::string_view action) const {
  return check_access(queue, caller, action, now, config.limits);
}

Command State::command(CommandBody body) const {
  Command command;
  command.time = now;
  command.origin = config.origin;
  command.body = std::move(body);
  return command;
}

void State::emit_clock() {
  emit(command::WriteRecords{command::WriteRecords::of_clock, {{{}, pack(clock)}}});
}

std::size_t State::emit_notes(Queue& queue, bool with_holds) {
  constexpr std::size_t command_notes_max = 256;
  if (!queue.standard_messages->has_notes()) return 0;
  auto notes = queue.standard_messages->take_notes(command_notes_max, term_of(queue), with_holds);
  const std::size_t count = notes.size();
  emit(command::NoteReceives{queue.number(), std::move(notes)});
  return count;
}

std::size_t State::save_receives(Queue& queue, std::size_t notes_max) {
  // The receiver of a hidden queue stops with the partition, and must get its messages again.
  if (queue.fifo() || is_hidden(queue.definition.name)) return 0;
  queue.standard_messages->note_all();
  std::size_t count = 0;
  while (count < notes_max && queue.standard_messages->has_notes())
    count += emit_notes(queue, true);
  return count;
}

void State::schedule(Queue& queue, Millis at) {
  Counters& counters = queue.counters;
  const auto key = [&queue](Millis time) {
    return keys::of(keys::housekeeping, static_cast<std::uint64_t>(time), queue.number());
  };
  if (counters.housekeeping != 0) tx.erase_unread(key(counters.housekeeping));
  counters.housekeeping = at;
  catalogue.touch(queue);
  if (at == 0) return;
  tx.put_unread(key(at), {});
  next_housekeeping = std::min(next_housekeeping, at);
}

Position State::safe_head(const Queue& queue) const {
  // Commands on the way are not older than the last applied one.
  return std::min(queue.head(), Position{0, service.time, 0});
}

void State::raise_head(Queue& queue, const Position& head) {
  if (head.lane == 0) queue.counters.head = std::max(queue.counters.head, head);
  catalogue.touch(queue);
}

}  // namespace canopy::queue
