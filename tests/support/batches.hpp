// Batches of numbered messages.
#pragma once

#include <string>
#include <vector>

#include "overlay/wire/batch.hpp"

namespace canopy {

// The payloads are the numbers from `first`, padded with spaces to `width`.
inline wire::Batch numbered_batch(std::uint32_t first, std::uint32_t count, std::size_t width = 0) {
  wire::BatchWriter writer;
  for (std::uint32_t i = 0; i < count; ++i) {
    std::string payload = std::to_string(first + i);
    payload.resize(std::max(width, payload.size()), ' ');
    writer.append({}, payload, *wire::encoded_size({}, payload, payload.size()));
  }
  return writer.finish();
}

}  // namespace canopy
