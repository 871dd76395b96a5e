// Cuts a Publish or Multicast that carries a batch into smaller ones, without copying contents.
//
// A batch has the id and position of its last message, and acknowledgements are cumulative. Only
// the part that contains the last message therefore asks for one.
#pragma once

#include <cstdint>
#include <vector>

#include "overlay/wire/message.hpp"

namespace canopy::wire {

template <class Batched>
MessageId first_id(const Batched& batch) noexcept {
  return {batch.id.publisher, batch.id.incarnation, batch.id.sequence - (batch.count - 1)};
}

// Returns the `length` messages from index `first`.
Publish slice(const Publish& batch, std::uint32_t first, std::uint32_t length);
Multicast slice(const Multicast& batch, std::uint32_t first, std::uint32_t length);

std::vector<Publish> split(const Publish& batch);
std::vector<Multicast> split(const Multicast& batch);

}  // namespace canopy::wire
