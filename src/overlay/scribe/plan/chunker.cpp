#include "overlay/scribe/plan/chunker.hpp"

#include <algorithm>

namespace canopy::scribe {
namespace {

// A stripe's load fades over about this many multicasts.
constexpr std::size_t load_memory = 64;

}  // namespace

// Chunks take the stripes in turn, so a repeating pattern of sizes could overload one of them.
// A message that would add to such an imbalance is cut into equal parts for all stripes.
std::size_t Chunker::count_for(std::size_t size, std::size_t chunk_bytes) const {
  const std::size_t stripes = loads_.size();
  const std::size_t count = std::clamp<std::size_t>((size + chunk_bytes - 1) / chunk_bytes, 1,
                                                    wire::chunks_per_multicast_max - stripes);
  const std::size_t allowed = std::ranges::min(loads_) + 2 * chunk_bytes;
  for (std::size_t i = 0; i < count % stripes && size >= chunk_bytes / 4; ++i) {
    if (loads_[(next_ + i) % stripes] > allowed) return count + stripes - count % stripes;
  }
  return count;
}

std::vector<wire::Chunk> Chunker::cut(wire::Multicast& message, std::size_t chunk_bytes) {
  const std::size_t size = message.body.size();
  const std::size_t count = count_for(size, chunk_bytes);
  message.chunks = {stream_, next_, static_cast<std::uint32_t>(count)};
  for (std::size_t& load : loads_) load -= load / load_memory;
  std::vector<wire::Chunk> chunks = chunks_of(message);
  for (const wire::Chunk& chunk : chunks) {
    loads_[next_ % loads_.size()] += chunk.body.size();
    ++next_;
  }
  return chunks;
}

std::vector<wire::Chunk> chunks_of(const wire::Multicast& message) {
  const std::size_t size = message.body.size();
  const auto [stream, first, count] = message.chunks;
  std::vector<wire::Chunk> chunks;
  chunks.reserve(count);
  for (std::size_t i = 0; i < count; ++i) {
    const std::size_t begin = size * i / count;
    const std::size_t length = size * (i + 1) / count - begin;
    chunks.push_back({message.group, stream, first + i, message.body.slice(begin, length)});
  }
  auto head = std::make_shared<wire::Multicast>(message);
  head->body = {};
  chunks.front().head = std::move(head);
  return chunks;
}

}  // namespace canopy::scribe
