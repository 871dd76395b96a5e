// A log whose records are a map, for tests. Each call is one transaction.
#pragma once

#include "gateway/durable/transaction.hpp"

namespace canopy::durable {

struct MemoryJournal {
  std::vector<queue::Record> read(const queue::ReadRecords& range) const {
    std::vector<queue::Record> found;
    for (const std::string& key : range.keys)
      if (records.contains(key)) found.push_back({key, records.at(key)});
    for (const auto& [key, value] : records)
      if (key >= range.first && key < range.end && found.size() < range.count_max)
        found.push_back({key, value});
    return found;
  }

  Answer run(const Call& call) {
    Transaction transaction(read(Transaction::records_for({call})), now, writer);
    transaction.prepare(call);
    if (transaction.exceeds_retention()) transaction.trim(read(transaction.oldest_extents()));
    if (const auto chunk = transaction.chunk_to_split()) transaction.split(read(*chunk));
    Answer answer = transaction.apply(call);
    write(transaction.take_changes());
    return answer;
  }

  void write(const std::vector<queue::RecordChange>& changes) {
    for (const queue::RecordChange& change : changes) {
      records.erase(records.lower_bound(change.key),
                    records.lower_bound(change.end.empty() ? change.key + '\0' : change.end));
      if (change.value) records[change.key] = *change.value;
    }
  }

  static Call call_of(Call::Kind kind) {
    Call call;
    call.set_kind(kind);
    return call;
  }

  std::map<std::string, std::string> records;
  std::uint64_t now = 1'800'000'000'000;
  std::uint64_t writer = 1;
};

}  // namespace canopy::durable
