#include "overlay/wire/split.hpp"

#include "overlay/wire/batch.hpp"

namespace canopy::wire {
namespace {

// Adapts the header of a part that has `before` messages of its batch before it, and `after`
// after it.
void adapt_header(Publish& part, std::uint32_t before, std::uint32_t after) {
  // A batch that comes after itself already has its place, and so have its parts.
  const bool placed = part.after == part.id.sequence;
  part.id.sequence -= after;
  if (part.stored) part.stored.sequence -= after;
  if (before != 0) part.after = part.id.sequence - part.count;
  if (placed) part.after = part.id.sequence;
  if (after == 0) return;
  part.ack = AckMode::none;
  part.within_ms = 0;
}

void adapt_header(Multicast& part, std::uint32_t before, std::uint32_t after) {
  part.id.sequence -= after;
  if (part.stored) part.stored.sequence -= after;
  part.sequence -= after;
  part.chunks = {};
  if (before != 0) part.after_congestion = false;
  if (after != 0) part.tracking = {};
}

template <class Batched>
Batched part_of(const Batched& batch, std::uint32_t first, std::uint32_t length, Buffer&& body) {
  Batched part = batch;
  part.body = std::move(body);
  part.count = length;
  if (part.chain) part.chain.index -= batch.count - first - length;
  if (first != 0) part.chain.skipped = 0;
  adapt_header(part, first, batch.count - first - length);
  return part;
}

template <class Batched>
std::vector<Batched> singles_of(const Batched& batch) {
  std::vector<Batched> parts;
  parts.reserve(batch.count);
  BatchReader reader(batch.body.view(), batch.count);
  for (std::uint32_t i = 0; i < batch.count; ++i) {
    const std::string_view content = reader.next();
    const auto offset = static_cast<std::size_t>(content.data() - batch.body.data());
    parts.push_back(part_of(batch, i, 1, batch.body.slice(offset, content.size())));
  }
  return parts;
}

}  // namespace

Publish slice(const Publish& batch, std::uint32_t first, std::uint32_t length) {
  return part_of(batch, first, length, slice_batch(batch.body, batch.count, first, length));
}

Multicast slice(const Multicast& batch, std::uint32_t first, std::uint32_t length) {
  return part_of(batch, first, length, slice_batch(batch.body, batch.count, first, length));
}

std::vector<Publish> split(const Publish& batch) { return singles_of(batch); }
std::vector<Multicast> split(const Multicast& batch) { return singles_of(batch); }

}  // namespace canopy::wire
