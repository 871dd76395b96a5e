#include "storage/queue/handlers/records.hpp"

#include "storage/queue/format/keys.hpp"

namespace canopy::queue {

namespace {

template <class Request>
boost::system::result<QueueNumber, Error> open_records(State& state, const Request& request,
                                                       const Caller& caller) {
  const auto queue = state.open(request.queue, caller, "SendMessage");
  if (!queue) return queue.error();
  if (request.number != 0 && request.number != (*queue)->number()) return queue_does_not_exist();
  return (*queue)->number();
}

Outcome write_clock(State& state, const std::vector<RecordChange>& changes) {
  if (changes.empty() || !changes.front().value) return queue_does_not_exist();
  const std::string& bytes = *changes.front().value;
  ClockRecord record = decode_clock_record(bytes);
  // The leader already uses a later record if that is still on its way through the log.
  if (record.time > state.clock.time) state.clock = std::move(record);
  state.tx.put_unread(keys::of(keys::clock), bytes);
  return Done{};
}

}  // namespace

Outcome read_records(State& state, const ReadRecords& request, const Caller& caller) {
  const auto number = open_records(state, request, caller);
  if (!number) return number.error();
  const std::string prefix = keys::of(keys::record, *number);
  Records result{{}, {}, *number};
  for (const std::string& key : request.keys)
    if (auto value = read(state.reader, prefix + key))
      result.records.push_back({key, std::move(*value)});
  if (request.first >= request.end) return result;

  std::size_t bytes = 0;
  const auto cursor = state.reader.range(prefix + request.first, prefix + request.end);
  for (; cursor->valid(); cursor->next()) {
    std::string key(cursor->key().substr(prefix.size()));
    if (result.records.size() >= request.count_max || bytes >= request.bytes_max) {
      result.next = std::move(key);
      break;
    }
    bytes += cursor->value().size();
    result.records.push_back({std::move(key), std::string(cursor->value())});
  }
  check(*cursor);
  return result;
}

Prepared prepare_records(State& state, WriteRecords request, const Caller& caller) {
  const auto number = open_records(state, request, caller);
  if (!number) return Outcome(number.error());
  return state.command(command::WriteRecords{*number, std::move(request.changes)});
}

Outcome write_records(State& state, command::WriteRecords write) {
  if (write.queue == command::WriteRecords::of_clock) return write_clock(state, write.changes);
  if (state.find(write.queue) == nullptr) return queue_does_not_exist();
  const std::string prefix = keys::of(keys::record, write.queue);
  for (RecordChange& change : write.changes) {
    if (change.value)
      state.tx.put_unread(prefix + change.key, std::move(*change.value));
    else if (change.end.empty())
      state.tx.erase_unread(prefix + change.key);
    else
      state.tx.erase_range(prefix + change.key, prefix + change.end);
  }
  return Done{};
}

ListQueuesResult list_hidden_queues(const store::Reader& reader, const ListHiddenQueues& request) {
  constexpr std::size_t page_size = 256;
  const std::string table = keys::of(keys::name);
  ListQueuesResult result;
  const auto cursor = reader.range(std::max(table, request.next_token), keys::after(table));
  for (; cursor->valid() && result.next_token.empty(); cursor->next()) {
    QueueName name = keys::queue_name_of(cursor->key());
    if (!is_hidden(name))  // skip the rest of this account's region
      result.next_token = keys::after(keys::of_name_prefix(name.account, name.region, ""));
    else if (result.queues.size() == page_size)
      result.next_token = cursor->key();
    else
      result.queues.push_back(std::move(name));
  }
  check(*cursor);
  return result;
}

}  // namespace canopy::queue
