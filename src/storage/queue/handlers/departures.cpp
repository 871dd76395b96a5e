#include "storage/queue/handlers/departures.hpp"

#include <algorithm>
#include <set>

#include "base/process.hpp"
#include "storage/queue/format/keys.hpp"

namespace canopy::queue {

namespace {

constexpr std::size_t departures_max = 4;
constexpr std::size_t scan_bytes_max = std::size_t{1} << 20;
constexpr std::size_t change_step_bytes_max = std::size_t{4} << 20;
constexpr std::size_t change_bytes_max = std::size_t{64} << 20;
constexpr Millis copy_idle_max = 10 * second_ms;
constexpr Millis freeze_time_max = 3 * second_ms;

// In key order. The machine scans bridges and running tasks when it starts, so the target must
// not have them before the queue is active.
const std::set<keys::Table>& copied_tables() {
  static const std::set<keys::Table>& tables = immortal([] {
    std::set<keys::Table> all(std::begin(keys::queue_tables), std::end(keys::queue_tables));
    all.erase(keys::bridge);
    all.erase(keys::running_task);
    return all;
  }());
  return tables;
}

std::size_t write_bytes(const store::Batch::Write& write) {
  return write.key.size() + write.value.size();
}

store::Batch::Write put_at(const store::Cursor& cursor) {
  return {store::Batch::Kind::put, std::string(cursor.key()), std::string(cursor.value())};
}

// Receives that do not fit into the handover travel with the copied keys. Most are saved when the
// copy begins, which keeps the freeze short.
void save_excess_receives(State& state, QueueNumber number) {
  constexpr std::size_t step_notes_max = 500'000;  // the log must have room for them
  Queue* queue = state.find(number);
  if (queue != nullptr && !queue->fifo() && !queue->standard_messages->can_save_flights())
    state.save_receives(*queue, step_notes_max);
}

Error task_is_running() {
  return {ErrorCode::unsupported_operation,
          "A message move task is reading from the queue. Wait for it or cancel it."};
}

}  // namespace

Error migration_interrupted() { return unavailable_because("the migration was interrupted"); }

Outcome Departures::begin(const Queue& queue, std::uint64_t session) {
  if (state_.tx.get(keys::of(keys::running_task, queue.number()))) return task_is_running();
  if (state_.term == 0) return not_executed_because("the partition is starting");
  const bool taken = std::ranges::any_of(
      sessions_, [&](const auto& other) { return other.second.queue == queue.number(); });
  if (taken || sessions_.size() >= departures_max)
    return unavailable_because("another migration is under way");
  Session& started = sessions_[session];
  started.queue = queue.number();
  started.expires = state_.now + copy_idle_max;
  save_excess_receives(state_, queue.number());
  return op::reply(queue.counters.messages);
}

Outcome Departures::read(std::uint64_t id) {
  const auto found = sessions_.find(id);
  if (found == sessions_.end() || found->second.stage > Stage::frozen)
    return migration_interrupted();
  Session& session = found->second;
  const Queue* queue = state_.find(session.queue);
  if (queue == nullptr) return queue_does_not_exist();
  op::Copy copy;
  copy.session = id;
  std::size_t bytes = 0;
  for (; !session.changes.empty() && bytes < change_step_bytes_max; session.changes.pop_front()) {
    bytes += write_bytes(session.changes.front());
    copy.writes.push_back(std::move(session.changes.front()));
  }
  session.change_bytes -= bytes;
  copy.caught_up = bytes < change_step_bytes_max && scan(session, copy);
  if (session.stage == Stage::copying) {
    session.expires = state_.now + copy_idle_max;
  } else if (copy.caught_up && queue->moving == 0) {  // dead letters must stay in order
    if (state_.tx.get(keys::of(keys::running_task, session.queue))) return task_is_running();
    copy.handover = hand_over(*queue);
    session.stage = Stage::handed_over;
  }
  return op::reply(copy);
}

// Returns whether the scan is complete.
bool Departures::scan(Session& session, op::Copy& copy) const {
  std::size_t bytes = 0;
  for (const keys::Table table : copied_tables()) {
    const std::string first = keys::of(table, session.queue);
    const std::string last = keys::after(first);
    if (session.scanned_to >= last) continue;
    const auto cursor = state_.reader.range(std::max(first, session.scanned_to), last);
    for (; cursor->valid(); cursor->next()) {
      if (bytes >= scan_bytes_max) {
        session.scanned_to = cursor->key();
        return false;
      }
      bytes += write_bytes(copy.writes.emplace_back(put_at(*cursor)));
      if (table == keys::message || table == keys::fifo_message) ++copy.messages;
    }
    check(*cursor);
    session.scanned_to = last;
  }
  return true;
}

op::Handover Departures::hand_over(const Queue& queue) const {
  Definition definition = queue.definition;
  ClusterTraits& traits = definition.cluster;
  traits.handle_key = state_.handle_key(queue);
  traits.handle_number = queue.handle_number();
  // The clock keeps generations growing when a name is deleted and created again.
  traits.generation = std::max(traits.generation + 1, static_cast<std::uint64_t>(state_.now));
  op::Handover handover{encode(definition),
                        encode(queue.counters),
                        {},
                        {},
                        state_.term_of(queue),
                        state_.receives,
                        state_.service.tasks,
                        state_.now,
                        traits.generation};
  // Without its flights the queue needs a new term, as after a restart.
  if (auto flights = queue.fifo() ? std::nullopt : queue.standard_messages->save_flights())
    handover.flights = *std::move(flights);
  else
    ++handover.term;
  const std::string first = keys::of(keys::bridge, queue.number());
  const auto cursor = state_.reader.range(first, keys::after(first));
  for (; cursor->valid(); cursor->next()) handover.bridges.push_back(put_at(*cursor));
  check(*cursor);
  return handover;
}

std::optional<Error> Departures::freeze(std::uint64_t id) {
  const auto found = sessions_.find(id);
  if (found == sessions_.end() || found->second.stage != Stage::copying)
    return migration_interrupted();
  Session& session = found->second;
  session.stage = Stage::frozen;
  session.expires = state_.now + freeze_time_max;
  save_excess_receives(state_, session.queue);
  state_.frozen.insert(session.queue);
  state_.stir(session.queue);
  return std::nullopt;
}

std::optional<Error> Departures::begin_commit(std::uint64_t id) {
  const auto found = sessions_.find(id);
  if (found == sessions_.end() || found->second.stage != Stage::handed_over)
    return migration_interrupted();
  found->second.stage = Stage::committing;
  return std::nullopt;
}

void Departures::abort(std::uint64_t id) {
  const auto found = sessions_.find(id);
  if (found != sessions_.end() && found->second.stage != Stage::committing) end(id);
}

void Departures::end(std::uint64_t id) {
  if (const auto session = sessions_.extract(id)) state_.frozen.erase(session.mapped().queue);
}

void Departures::capture(const store::Batch& batch) {
  for (auto& [id, session] : sessions_) {
    for (const store::Batch::Write& write : batch.writes()) {
      ByteReader key(write.key);
      const bool copied = copied_tables().contains(static_cast<keys::Table>(key.u8()));
      if (!copied || key.u64() != session.queue || write.key >= session.scanned_to) continue;
      session.changes.push_back(write);
      session.change_bytes += write_bytes(write);
    }
  }
}

void Departures::tick() {
  for (auto next = sessions_.begin(); next != sessions_.end();) {
    const auto& [id, session] = *next++;
    if (session.expires <= state_.now || session.change_bytes > change_bytes_max) abort(id);
  }
}

}  // namespace canopy::queue
