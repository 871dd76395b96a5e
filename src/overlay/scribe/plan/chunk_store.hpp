// The chunks of one stream that a node has, by number, and the multicasts that they make up.
// No I/O. Not thread-safe.
#pragma once

#include <cstdint>
#include <map>
#include <optional>

#include "base/time.hpp"
#include "overlay/wire/plan_messages.hpp"

namespace canopy::scribe {

class ChunkStore {
 public:
  struct Stored {
    wire::Chunk chunk;
    MonoTime arrived{};
    // At the root, this peer has been told to cut the chunk itself, and so is not sent it.
    PeerRef log_gateway = {};
  };
  using Chunks = std::map<std::uint64_t, Stored>;

  // `node_bytes` is the sum over all stores of the node, and outlives them.
  explicit ChunkStore(std::size_t& node_bytes) noexcept : node_bytes_(node_bytes) {}
  ~ChunkStore() { node_bytes_ -= bytes_; }
  ChunkStore(const ChunkStore&) = delete;
  ChunkStore& operator=(const ChunkStore&) = delete;

  const Chunks& all() const noexcept { return chunks_; }
  const Stored* find(std::uint64_t number) const;
  std::size_t bytes() const noexcept { return bytes_; }
  // Chunks below this number have been discarded, and are not accepted again.
  std::uint64_t floor() const noexcept { return floor_; }

  // Returns false for a duplicate, and for a chunk below the floor.
  bool add(wire::Chunk chunk, MonoTime now, PeerRef log_gateway = {});
  void discard_below(std::uint64_t number);
  // Discards whole multicasts, oldest first, while more than `bytes` are stored.
  void keep_newest(std::size_t bytes);

  // Returns the first of `from`, `from + step`, ... that is not stored.
  std::uint64_t first_missing(std::uint64_t from, std::uint64_t step = 1) const;
  bool has(const wire::ChunkRange& range) const;
  // Returns the multicast whose head is chunk `first`, with its timeouts reduced by the time that
  // it has spent here. Returns nothing if it is incomplete, or its body is malformed or above
  // `body_max`.
  std::optional<wire::Multicast> assemble(std::uint64_t first, std::size_t body_max, MonoTime now);

 private:
  std::optional<Buffer> join(const wire::ChunkRange& range, std::size_t body_max);

  std::size_t& node_bytes_;
  Chunks chunks_;
  std::size_t bytes_ = 0;
  std::uint64_t floor_ = 1;
};

}  // namespace canopy::scribe
