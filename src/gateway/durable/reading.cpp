#include "gateway/durable/reading.hpp"

#include "gateway/durable/value_table.hpp"

namespace canopy::durable {

namespace {
constexpr std::size_t page_chunks_max = 4096;
constexpr std::size_t answer_bytes_max = std::size_t{1} << 20;  // unless it has one message

queue::ReadRecords log_to_read(const durable::Call& call) {
  queue::ReadRecords read = call.kind() == durable::Call::SEEK
                                ? read_table(extent_key(call.time(), 0), 2)
                                : read_table(chunk_key(call.position()), page_chunks_max);
  if (call.end() != 0) read.end = chunk_key(call.end());
  if (call.page_bytes() != 0)
    read.bytes_max = std::min<std::size_t>(call.page_bytes(), answer_bytes_max);
  return read;
}
}  // namespace

queue::ReadRecords records_to_read(const durable::Call& call) {
  queue::ReadRecords read =
      call.kind() == Call::READ_VALUES ? values_to_read(call) : log_to_read(call);
  read.keys.emplace_back(head_key);
  return read;
}

durable::Answer answer_read(const durable::Call& call, queue::Records found) {
  std::vector<queue::Record>& records = found.records;
  durable::Answer answer;
  if (records.empty() || records.front().key != head_key ||
      !durable::parse(records.front().value, *answer.mutable_head()) ||
      answer.head().life() != call.life())
    return durable::failure(errc::no_such_group);
  if (call.kind() == durable::Call::SEEK) {
    durable::Extent extent;
    const bool any = records.size() > 1 && durable::parse(records[1].value, extent);
    answer.set_position(any ? extent.first() : answer.head().last() + 1);
    return answer;
  }
  if (call.kind() == Call::READ_VALUES) {
    // The head says so if a restore has taken the setting away.
    if (!answer.head().keep_last()) return answer;
    if (!has_whole_table(answer.head())) return durable::failure(errc::no_storage);  // not yet
    const bool is_whole = add_values(call, std::span(records).subspan(1), answer);
    if (!is_whole) return durable::failure(errc::protocol);
    answer.set_more(!found.next.empty());
    if (answer.more()) answer.set_next_name(std::string(name_in(found.next)));
    return answer;
  }
  std::size_t bytes = 0;
  for (std::size_t i = 1; i < records.size(); ++i) {
    bytes += records[i].value.size();
    if (i > 1 && bytes > answer_bytes_max) {
      found.next = records[i].key;
      break;
    }
    answer.add_chunks(std::move(records[i].value));
  }
  if (!found.next.empty()) answer.set_rest(last_of(found.next));
  return answer;
}

}  // namespace canopy::durable
