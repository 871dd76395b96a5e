#include "gateway/durable/reading.hpp"

namespace canopy::journal {

namespace {
constexpr std::size_t page_chunks_max = 4096;
constexpr std::size_t answer_bytes_max = std::size_t{1} << 20;  // unless it has one message
}  // namespace

queue::ReadRecords records_to_read(const durable::Call& call) {
  queue::ReadRecords read = call.kind() == durable::Call::SEEK
                                ? read_table(extent_key(call.time(), 0), 2)
                                : read_table(chunk_key(call.position()), page_chunks_max);
  read.keys.emplace_back(head_key);
  return read;
}

durable::Answer answer_read(const durable::Call& call, std::vector<queue::Record> records) {
  durable::Answer answer;
  if (records.empty() || records.front().key != head_key ||
      !durable::parse(records.front().value, *answer.mutable_head()) ||
      answer.head().life() != call.life())
    return durable::failure(errc::no_such_group);
  if (call.kind() == durable::Call::SEEK) {
    durable::Extent extent;
    const bool found = records.size() > 1 && durable::parse(records[1].value, extent);
    answer.set_position(found ? extent.first() : answer.head().last() + 1);
    return answer;
  }
  std::size_t bytes = 0;
  for (std::size_t i = 1; i < records.size(); ++i) {
    bytes += records[i].value.size();
    if (i > 1 && bytes > answer_bytes_max) break;
    answer.add_chunks(std::move(records[i].value));
  }
  return answer;
}

}  // namespace canopy::journal
