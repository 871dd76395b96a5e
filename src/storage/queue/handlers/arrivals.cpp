#include "storage/queue/handlers/arrivals.hpp"

#include <algorithm>

#include "storage/queue/handlers/departures.hpp"
#include "storage/queue/state/relocation.hpp"

namespace canopy::queue {

namespace {

constexpr Millis arrival_idle_max = 10 * second_ms;
constexpr Millis decision_wait_max = 2 * second_ms;

// Rewrites the queue number that follows the table's letter.
void renumber(store::Batch::Write& write, QueueNumber number) {
  const std::string prefix = keys::of(static_cast<keys::Table>(write.key[0]), number);
  if (write.kind == store::Batch::Kind::erase_range) {
    if (write.value.starts_with(std::string_view(write.key).substr(0, prefix.size())))
      write.value.replace(0, prefix.size(), prefix);
    else
      write.value = keys::after(prefix);
  }
  write.key.replace(0, prefix.size(), prefix);
}

}  // namespace

void Arrivals::start() {
  const std::string first = keys::of(keys::arrival);
  const auto cursor = state_.reader.range(first, keys::after(first));
  for (; cursor->valid(); cursor->next())
    open_[keys::queue_name_of(cursor->key())] = {.inherited = true};
  check(*cursor);
}

Outcome Arrivals::apply(const QueueName& name, const op::BeginArrival& begin) {
  const std::string key = keys::of(keys::arrival, name);
  if (state_.catalogue.find(name, state_.now) != nullptr)
    return Error{ErrorCode::queue_name_exists, "The target already has a queue of this name."};
  if (state_.tx.get(keys::of(keys::sealed)))
    return unavailable_because("the pool is being removed");
  if (state_.tx.get(key)) return unavailable_because("an earlier migration is being cleaned up");
  state_.tx.put(key, pack(ArrivalRecord{begin.session, begin.source, ++state_.service.queues, {}}));
  open_[name] = {state_.now + arrival_idle_max};
  return Done{};
}

Outcome Arrivals::apply(const QueueName& name, op::Copy& copy) {
  const std::string key = keys::of(keys::arrival, name);
  auto arrival = read_record<ArrivalRecord>(state_.tx, key);
  if (!arrival || arrival->session != copy.session) return migration_interrupted();
  using Kind = store::Batch::Kind;
  for (store::Batch::Write& write : copy.writes) {
    renumber(write, arrival->number);
    switch (write.kind) {
      case Kind::put: state_.tx.put_unread(std::move(write.key), std::move(write.value)); break;
      case Kind::erase: state_.tx.erase_unread(std::move(write.key)); break;
      case Kind::erase_put_once: state_.tx.erase_put_once_unread(std::move(write.key)); break;
      case Kind::erase_range: state_.tx.erase_range(std::move(write.key), std::move(write.value));
    }
  }
  open_[name].stalled_from = state_.now + (copy.handover ? decision_wait_max : arrival_idle_max);
  if (copy.handover) {
    arrival->handover = buffer_from(pack(*copy.handover));
    state_.tx.put(key, pack(*arrival));
  }
  return Done{};
}

Outcome Arrivals::apply(const QueueName& name, const op::EndArrival& end, const Command& command) {
  const std::string key = keys::of(keys::arrival, name);
  const auto arrival = read_record<ArrivalRecord>(state_.tx, key);
  if (!arrival || arrival->session != end.session) return Done{};
  if (end.committed) {
    auto handover = unpack<op::Handover>(arrival->handover);
    if (!handover) return migration_interrupted();
    activate(arrival->number, *std::move(handover), command);
    state_.tx.erase(keys::of(keys::redirect, name));
  } else {
    state_.catalogue.erase_tables(arrival->number);
  }
  state_.tx.erase(key);
  open_.erase(name);
  return Done{};
}

void Arrivals::activate(QueueNumber number, op::Handover handover, const Command& command) {
  auto definition = decode_definition(handover.definition);
  const auto counters = decode_counters(handover.counters);
  if (!definition || !counters) damaged("migrated queue");
  definition->number = number;
  definition->cluster.term_offset = handover.term - state_.service.term;
  state_.service.tasks = std::max(state_.service.tasks, handover.tasks);
  state_.receives = std::max(state_.receives, handover.receives);
  Queue& queue = administration_.install(*std::move(definition), *counters, command.time);
  state_.schedule(queue, counters->housekeeping);
  for (store::Batch::Write& bridge : handover.bridges) {
    renumber(bridge, number);
    bridging_.install(bridge.key, bridge.value);
  }
  // A replay is followed by a new term, which knows only the receives that were noted.
  if (!queue.fifo() && command.origin == state_.config.origin)
    queue.standard_messages->restore_flights(handover.flights);
}

bool Arrivals::is_inherited(const QueueName& name) const {
  const auto found = open_.find(name);
  return found != open_.end() && found->second.inherited;
}

bool Arrivals::hurry(const QueueName& name, std::uint64_t session) {
  const auto arrival = read_record<ArrivalRecord>(state_.tx, keys::of(keys::arrival, name));
  if (!arrival || arrival->session != session) return false;
  if (Open& open = open_[name]; !std::exchange(open.hurried, true)) open.stalled_from = 0;
  return true;
}

std::vector<op::StalledArrival> Arrivals::take_stalled() {
  std::vector<op::StalledArrival> stalled;
  for (auto& [name, open] : open_) {
    if (open.stalled_from > state_.now) continue;
    open.stalled_from = state_.now + decision_wait_max;
    if (const auto arrival = read_record<ArrivalRecord>(state_.tx, keys::of(keys::arrival, name)))
      stalled.push_back({name, arrival->session, arrival->source});
  }
  return stalled;
}

}  // namespace canopy::queue
