#include "bench/fanout/tally.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "bench/fanout/message_format.hpp"

namespace canopy::fanout {

bool Tally::Stream::mark_seen(std::uint64_t sequence) {
  if (sequence < in_order) return false;
  if (sequence == in_order && seen.empty()) {
    ++in_order;
    return true;
  }
  if (sequence >= seen.size()) seen.resize(2 * sequence + 1);
  if (seen[sequence]) return false;
  seen[sequence] = true;
  return true;
}

void Tally::record(std::string_view start, std::size_t size) {
  constexpr std::uint64_t sequence_max = std::uint64_t{1} << 32;
  constexpr std::uint64_t messages_per_clock_read = 256;
  if (size != message_bytes_ || start.size() < header_bytes) {
    ++malformed_;
    return;
  }
  const std::uint64_t sequence = read_number(&start[sequence_offset]);
  const auto publisher = static_cast<unsigned char>(start[publisher_offset]);
  if (sequence > sequence_max || publisher >= streams_.size()) {
    ++malformed_;
    return;
  }
  Stream& stream = streams_[publisher];
  if (start[0] == kind_probe) {
    stream.probed = true;
    return;
  }
  if (!stream.mark_seen(sequence)) {
    ++duplicates_;
    return;
  }
  bool late = false;
  if (const std::size_t lanes = stream.highest.size(); lanes != 0) {
    std::uint64_t& highest = stream.highest[lanes == 1 ? 0 : sequence % lanes];
    late = sequence < highest;
    if (late) ++reordered_;
    highest = std::max(highest, sequence);
  }
  if (timed_) {
    const std::lock_guard lock(mutex_);
    latencies_ns_.push_back(now_ns() - read_number(&start[time_offset]));
  }

  // The periodic clock reads give an approximate end time if the last message is lost.
  // Across lanes, the last message may overtake others.
  const bool last = start[0] == kind_last || (stream.ended && stream.highest.size() != 1);
  stream.ended |= last;
  const std::uint64_t count = received_.load(std::memory_order_relaxed);
  if (last || late || count % messages_per_clock_read == 0) end_ns_ = now_ns();
  received_.store(count + 1, std::memory_order_release);
  if (last) {
    const std::lock_guard lock(mutex_);
    stream_ended_.notify_one();
  }
}

void Tally::wait_for(std::uint64_t expected) {
  std::unique_lock lock(mutex_);
  const auto complete = [&] { return received() >= expected; };
  for (;;) {
    const std::uint64_t before = received();
    if (stream_ended_.wait_for(lock, std::chrono::seconds(4), complete) || received() == before)
      return;
  }
}

std::string Tally::sequences() const {
  const Stream& stream = streams_.front();
  std::string digits = "0";
  for (std::uint64_t bit = std::max(stream.in_order, stream.seen.size()); bit-- > 0;)
    digits += bit < stream.in_order || stream.seen[bit] ? '1' : '0';
  return digits;
}

std::string Tally::to_json() {
  const std::lock_guard lock(mutex_);
  return fmt::format(R"({{"received":{},"duplicates":{},"reordered":{},"malformed":{},)"
                     R"("end_ns":{},"latencies_ns":[{}]}})",
                     received(), duplicates_.load(), reordered_.load(), malformed_.load(),
                     end_ns_.load(), fmt::join(latencies_ns_, ","));
}

}  // namespace canopy::fanout
