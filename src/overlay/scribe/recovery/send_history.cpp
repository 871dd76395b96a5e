#include "overlay/scribe/recovery/send_history.hpp"

#include <cstring>

#include "overlay/wire/batch.hpp"

namespace canopy::scribe::recovery {
namespace {

// Only a block with a single batch can be larger.
constexpr std::size_t block_bytes_max = std::size_t{64} << 10;
// The cost of a block's list node and allocations.
constexpr std::size_t block_overhead = 112;
constexpr std::size_t failed_ranges_max = 1024;
// Members find their losses by the streams, so those have this much room even without a budget.
constexpr std::size_t streams_bytes_min = std::size_t{16} << 20;

// This header precedes each body in a block.
struct BatchHeader {
  std::uint64_t index = 0;
  std::uint64_t last_id = 0;
  MonoTime sent_at = {};
  std::uint32_t size = 0;
  std::uint16_t count = 0;
  std::uint16_t flags = 0;
};

bool has_failed(const SendHistory::Stream& stream, std::uint64_t index) {
  const auto range = std::ranges::lower_bound(stream.failed, index, {}, &SendHistory::Range::last);
  return range != stream.failed.end() && range->after < index;
}

}  // namespace

wire::Chain SendHistory::add(const Id& group, std::uint64_t last_id, std::uint32_t count,
                             std::uint16_t flags, std::string_view body, MonoTime now) {
  Stream* stream = find(group);
  if (stream == nullptr) {
    const std::size_t room = std::max(config_.retention_bytes_max / 2, streams_bytes_min);
    if ((streams_.size() + 1) * stream_cost > room) end_any_stream();
    stream = &streams_[group];
    stream->number = last_id - count + 1;
  }
  Block& block = stream->newest;
  wire::Chain chain{stream->number, block.index + count};
  // Members must not wait for the failed publishes just before this batch.
  if (!stream->failed.empty() && stream->failed.back().last == block.index) {
    chain.skipped = static_cast<std::uint32_t>(
        std::min<std::uint64_t>(block.index - stream->failed.back().after, UINT32_MAX));
  }
  const std::size_t size = sizeof(BatchHeader) + body.size();
  const bool grows = size > block.capacity - block.used;
  if (grows) start_block(*stream, size);
  const BatchHeader header{chain.index,
                           last_id,
                           now,
                           static_cast<std::uint32_t>(body.size()),
                           static_cast<std::uint16_t>(count),
                           flags};
  char* const place = block.bytes.get() + block.used;
  std::memcpy(place, &header, sizeof header);
  wire::copy_bytes(body, place + sizeof header);
  block.used += static_cast<std::uint32_t>(size);
  block.index = chain.index;
  block.sent_at = now;
  if (grows) make_room(*stream);
  return chain;
}

// The group's next message begins a new stream.
void SendHistory::end_any_stream() {
  const auto ended = streams_.begin();
  while (ended->second.bytes != 0) drop_oldest(ended->second);
  if (largest_ == &ended->second) largest_ = nullptr;
  streams_.erase(ended);
}

void SendHistory::prefetch_end(const Id& group) const {
  constexpr std::uint32_t small_batch_bytes = 192;
  const Stream* stream = find_mapped(streams_, group);
  if (stream == nullptr) return;
  const Block& block = stream->newest;
  prefetch_bytes(block.bytes.get() + block.used,
                 std::min(block.capacity - block.used, small_batch_bytes));
}

// Blocks grow with their stream, so that neither their unused ends nor their number matter.
void SendHistory::start_block(Stream& stream, std::size_t size) {
  Block& block = stream.newest;
  if (block.bytes)
    stream.older.push_back(
        {std::move(block.bytes), block.capacity, block.used, block.index, block.sent_at});
  const bool has_room = bytes() < config_.retention_bytes_max / 2;
  const std::size_t batches =
      std::min(has_room ? stream.bytes : stream.bytes / 4, block_bytes_max) / size;
  block.capacity = static_cast<std::uint32_t>(std::max<std::size_t>(batches, 1) * size);
  block.bytes = std::make_shared_for_overwrite<char[]>(block.capacity);
  block.used = 0;
  stream.bytes += block.capacity + block_overhead;
  block_bytes_ += block.capacity + block_overhead;
}

void SendHistory::make_room(Stream& grown) {
  if (largest_ == nullptr || grown.bytes > largest_->bytes) largest_ = &grown;
  while (bytes() > config_.retention_bytes_max && block_bytes_ != 0)
    drop_oldest(choose_victim(grown));
}

// Returns a stream of at least average size, so that a busy stream cannot evict quiet ones. There
// always is one, which ends the search.
SendHistory::Stream& SendHistory::choose_victim(Stream& grown) {
  const auto is_large = [this](const Stream& stream) {
    return stream.bytes * streams_.size() >= block_bytes_;
  };
  if (!grown.older.empty() && is_large(grown) && grown.bytes + grown.bytes / 4 >= largest_->bytes)
    return grown;
  if (is_large(*largest_)) return *largest_;
  for (auto next = streams_.find(hand_);;) {
    if (next != streams_.end()) ++next;
    if (next == streams_.end()) next = streams_.begin();
    if (!is_large(next->second)) continue;
    hand_ = next->first;
    largest_ = &next->second;
    return *largest_;
  }
}

void SendHistory::drop_oldest(Stream& stream) {
  Block& block = stream.older.empty() ? stream.newest : stream.older.front();
  stream.bytes -= block.capacity + block_overhead;
  block_bytes_ -= block.capacity + block_overhead;
  stream.dropped = std::max(stream.dropped, block.index);
  stream.dropped_sent_at = std::max(stream.dropped_sent_at, block.sent_at);
  dropped_sent_at_ = std::max(dropped_sent_at_, block.sent_at);
  block = {.bytes = {}, .index = block.index, .sent_at = block.sent_at};
  if (!stream.older.empty()) stream.older.pop_front();
  std::erase_if(stream.failed, [&](const Range& range) { return range.last < stream.dropped; });
}

void SendHistory::withdraw(const Id& group, const wire::Chain& chain, std::uint32_t count) {
  Stream* stream = find(group);
  if (stream == nullptr || stream->number != chain.stream) return;
  std::vector<Range>& failed = stream->failed;
  Range range{chain.index - count, chain.index};
  auto next = std::ranges::lower_bound(failed, range.after, {}, &Range::last);
  // The new range absorbs those that it touches.
  while (next != failed.end() && next->after <= range.last) {
    range = {std::min(range.after, next->after), std::max(range.last, next->last)};
    next = failed.erase(next);
  }
  failed.insert(next, range);
  if (failed.size() <= failed_ranges_max) return;
  // A failed publish must never be served, so everything up to a forgotten range counts as dropped.
  stream->dropped = std::max(stream->dropped, failed.front().last);
  stream->dropped_sent_at = stream->newest.sent_at;
  failed.erase(failed.begin());
}

Page SendHistory::read(const Stream& stream, std::uint64_t after, std::uint64_t until,
                       std::size_t bytes_max, MonoTime now) {
  Page page{.after = after, .dropped = std::min(stream.dropped, until)};
  page.end = std::max(after, page.dropped);
  page.dropped_age_ms = age_of(stream.dropped_sent_at, now);
  std::size_t bytes = 0;
  // Returns whether the page has room for more.
  const auto read_block = [&](const Block& block) {
    BatchHeader header;
    for (std::size_t at = 0; block.index > page.end && at < block.used; at += header.size) {
      std::memcpy(&header, block.bytes.get() + at, sizeof header);
      at += sizeof header;
      if (header.index <= page.end) continue;
      if (page.end >= until) return false;
      if (!has_failed(stream, header.index)) {
        bytes += sizeof header + wire::flow_bytes(header.size, header.count);
        if (bytes > bytes_max && !page.batches.empty()) return false;
        page.batches.push_back({header.index, header.last_id, header.count, header.flags,
                                age_of(header.sent_at, now), Buffer(block.bytes, at, header.size)});
      }
      page.end = header.index;
    }
    return true;
  };
  for (const Block& block : stream.older) {
    const bool has_room = read_block(block);
    if (!has_room) return page;
  }
  read_block(stream.newest);
  return page;
}

// When memory is short, messages that few members still wait for go before those of busy streams.
void SendHistory::expire(MonoTime now, const std::function<bool(const Id&)>& has_pending) {
  const bool is_short = bytes() > config_.retention_bytes_max / 8 * 7;
  const MonoTime oldest = now - (is_short ? config_.outage_max() : config_.retention);
  for (auto next = streams_.begin(); next != streams_.end();) {
    Stream& stream = next->second;
    while (stream.bytes != 0 &&
           (stream.older.empty() ? stream.newest : stream.older.front()).sent_at <= oldest)
      drop_oldest(stream);
    if (stream.newest.sent_at > now - config_.retention || has_pending(next->first)) {
      ++next;
      continue;
    }
    if (largest_ == &stream) largest_ = nullptr;
    next = streams_.erase(next);
  }
}

std::uint64_t SendHistory::count(Duration age_max, MonoTime now) const {
  std::uint64_t messages = 0;
  for (const auto& [group, stream] : streams_) {
    const Page page = read(stream, 0, stream.newest.index, SIZE_MAX, now);
    for (const KeptBatch& batch : page.batches)
      if (std::chrono::milliseconds(batch.age_ms) <= age_max) messages += batch.count;
  }
  return messages;
}

Duration SendHistory::coverage(MonoTime now) const {
  if (config_.retention_bytes_max == 0) return {};
  return now - std::max(dropped_sent_at_, now - config_.retention);
}

}  // namespace canopy::scribe::recovery
