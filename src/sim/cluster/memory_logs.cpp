#include "sim/cluster/memory_logs.hpp"

#include "gateway/durable/layout.hpp"
#include "gateway/durable/logs.hpp"
#include "overlay/wire/state_codec.hpp"

namespace canopy::sim {

namespace {

queue::Records read_records(const MemoryLogs::Records& log, const queue::ReadRecords& read) {
  queue::Records found{{}, {}, 1};
  for (const std::string& key : read.keys)
    if (log.contains(key)) found.records.push_back({key, log.at(key)});
  std::size_t count = 0;
  std::size_t bytes = 0;
  for (auto next = log.lower_bound(read.first); next != log.end() && next->first < read.end;
       ++next) {
    if (count++ == read.count_max || bytes > read.bytes_max) {
      found.next = next->first;
      break;
    }
    found.records.push_back({next->first, next->second});
    bytes += next->second.size();
  }
  return found;
}

queue::Outcome apply_to_logs(MemoryLogs& disk, const queue::Action& action) {
  MemoryLogs::Logs& logs = disk.stored();
  queue::Error missing{queue::ErrorCode::queue_does_not_exist, "The log does not exist."};
  if (const auto* read = get_if<queue::ReadRecords>(&action)) {
    if (!logs.contains(read->queue.name)) return missing;
    return read_records(logs[read->queue.name], *read);
  }
  if (const auto* write = get_if<queue::WriteRecords>(&action)) {
    if (!logs.contains(write->queue.name)) return missing;
    MemoryLogs::Records& log = logs[write->queue.name];
    for (const queue::RecordChange& change : write->changes) {
      log.erase(log.lower_bound(change.key),
                log.lower_bound(change.end.empty() ? change.key + '\0' : change.end));
      if (change.value) log[change.key] = *change.value;
      if (change.value && disk.on_write) disk.on_write(change.key, *change.value);
    }
  } else if (const auto* create = get_if<queue::CreateQueue>(&action)) {
    logs.try_emplace(create->queue.name);
  } else {
    logs.erase(get<queue::DeleteQueue>(action).queue.name);
  }
  return queue::Done{};
}

}  // namespace

// An action takes effect at once, so a crash can come between a write and its confirmation.
durable::Storage MemoryLogs::open(const Gateway& gateway) {
  durable::Partition partition;
  partition.call = [this, gateway](const queue::Action& action, const durable::OnOutcome& done) {
    gateway.later(
        [done, outcome = apply_to_logs(*this, action)]() mutable { done(std::move(outcome)); });
  };
  partition.has_room = [] { return true; };
  partition.is_full = [] { return false; };
  partition.now = gateway.unix_ms;
  partition.opening = ++openings_;
  return [logs = std::make_shared<durable::Logs>(std::move(partition))](
             const Id& group, const durable::Call& call, const durable::OnAnswer& done) {
    logs->call({{}, {durable::region, durable::account, group.to_hex()}, durable::to_buffer(call)},
               [done](queue::Outcome&& outcome) { done(durable::to_answer(outcome)); });
  };
}

std::vector<wire::GroupState> MemoryLogs::definitions() const {
  std::vector<wire::GroupState> states;
  for (const auto& [name, log] : logs_) {
    if (const auto found = log.find(durable::definition_key); found != log.end())
      states.push_back(wire::decode_state(found->second).value());
  }
  return states;
}

}  // namespace canopy::sim
