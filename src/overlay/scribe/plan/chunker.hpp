// Cuts a root's multicasts into numbered chunks, so that all stripes carry equal shares of bytes.
// No I/O.
#pragma once

#include <cstdint>
#include <vector>

#include "overlay/wire/plan_messages.hpp"

namespace canopy::scribe {

// Returns the chunks that message.chunks names. The result depends only on the message, so a log
// gateway cuts the same chunks as the root.
std::vector<wire::Chunk> chunks_of(const wire::Multicast& message);

class Chunker {
 public:
  Chunker(std::uint64_t stream, std::uint32_t stripes) : stream_(stream), loads_(stripes) {}

  std::uint64_t next_number() const noexcept { return next_; }

  // Sets message.chunks. No chunk is much larger than `chunk_bytes`.
  std::vector<wire::Chunk> cut(wire::Multicast& message, std::size_t chunk_bytes);

 private:
  std::size_t count_for(std::size_t size, std::size_t chunk_bytes) const;

  std::uint64_t stream_;
  std::uint64_t next_ = 1;
  std::vector<std::size_t> loads_;  // The bytes that each stripe has carried lately.
};

}  // namespace canopy::scribe
