#include "overlay/scribe/plan/chunk_store.hpp"

#include <algorithm>
#include <cstring>

#include "base/find.hpp"
#include "overlay/scribe/common/order_item.hpp"
#include "overlay/wire/batch.hpp"

namespace canopy::scribe {
namespace {

// A smaller body is copied, because it would keep a whole read buffer alive.
constexpr std::size_t shared_chunk_bytes_min = 2048;

std::size_t stored_bytes(const wire::Chunk& chunk) {
  constexpr std::size_t bookkeeping_bytes = 256;
  return chunk.body.size() + bookkeeping_bytes;
}

}  // namespace

const ChunkStore::Stored* ChunkStore::find(std::uint64_t number) const {
  return find_mapped(chunks_, number);
}

bool ChunkStore::add(wire::Chunk chunk, MonoTime now, PeerRef log_gateway) {
  const std::uint64_t number = chunk.number;
  const auto place = chunks_.lower_bound(number);
  if (number < floor_ || (place != chunks_.end() && place->first == number)) return false;
  if (chunk.body.size() < shared_chunk_bytes_min) chunk.body = Buffer::copy_of(chunk.body.view());
  bytes_ += stored_bytes(chunk);
  node_bytes_ += stored_bytes(chunk);
  chunks_.emplace_hint(place, number, Stored{std::move(chunk), now, log_gateway});
  return true;
}

void ChunkStore::discard_below(std::uint64_t number) {
  floor_ = std::max(floor_, number);
  while (!chunks_.empty() && chunks_.begin()->first < floor_) {
    const std::size_t bytes = stored_bytes(chunks_.begin()->second.chunk);
    bytes_ -= bytes;
    node_bytes_ -= bytes;
    chunks_.erase(chunks_.begin());
  }
}

void ChunkStore::keep_newest(std::size_t bytes) {
  while (bytes_ > bytes) {
    const wire::Chunk& oldest = chunks_.begin()->second.chunk;
    discard_below((oldest.head ? oldest.head->chunks.last() : oldest.number) + 1);
  }
}

std::uint64_t ChunkStore::first_missing(std::uint64_t from, std::uint64_t step) const {
  for (auto at = chunks_.lower_bound(from); at != chunks_.end() && at->first <= from; ++at) {
    if (at->first == from) from += step;
  }
  return from;
}

bool ChunkStore::has(const wire::ChunkRange& range) const {
  auto at = chunks_.find(range.first);
  for (std::uint64_t number = range.first; number <= range.last(); ++number, ++at) {
    if (at == chunks_.end() || at->first != number) return false;
  }
  return true;
}

// Returns the bodies of the range as one buffer. All of its chunks must be stored. If that needs a
// copy, the chunks become slices of it, so that the bytes are kept once.
std::optional<Buffer> ChunkStore::join(const wire::ChunkRange& range, std::size_t body_max) {
  const auto begin = chunks_.find(range.first);
  const auto end = chunks_.upper_bound(range.last());
  const Buffer& first = begin->second.chunk.body;
  std::size_t size = 0;
  bool adjacent = true;
  for (auto at = begin; at != end; ++at) {
    const Buffer& part = at->second.chunk.body;
    adjacent = adjacent && part.slab() == first.slab() && part.data() == first.data() + size;
    size += part.size();
  }
  if (size > body_max) return std::nullopt;
  if (adjacent)
    return Buffer(first.slab(), static_cast<std::size_t>(first.data() - first.slab().get()), size);

  const auto slab = std::make_shared_for_overwrite<char[]>(size);  // NOLINT(*-avoid-c-arrays)
  std::size_t offset = 0;
  for (auto at = begin; at != end; ++at) {
    Buffer& part = at->second.chunk.body;
    part.view().copy(slab.get() + offset, part.size());
    part = Buffer(slab, offset, part.size());
    offset += part.size();
  }
  return Buffer(slab, 0, size);
}

std::optional<wire::Multicast> ChunkStore::assemble(std::uint64_t first, std::size_t body_max,
                                                    MonoTime now) {
  const Stored* start = find(first);
  if (!start || !start->chunk.head || !has(start->chunk.head->chunks)) return std::nullopt;
  wire::Multicast message = *start->chunk.head;
  const std::optional<Buffer> body = join(message.chunks, body_max);
  // The head has come without its body, so the codec could not make these checks.
  if (!body || !wire::is_batch(body->view(), message.count) ||
      (message.count > 1 && message.count > std::min(message.id.sequence, message.sequence)))
    return std::nullopt;
  message.body = *body;
  OrderItem item = std::move(message);
  age(item, now - start->arrived);
  return get<wire::Multicast>(std::move(item));
}

}  // namespace canopy::scribe
