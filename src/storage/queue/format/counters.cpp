#include "storage/queue/format/counters.hpp"

#include "base/codec/archive.hpp"

namespace canopy::queue {

namespace {

constexpr std::uint8_t counters_version = 1;

void counter_fields(auto& f, auto& c) {
  f(c.next_sequence, c.messages, c.purged_before, c.head.time, c.head.sequence, c.noted, c.grouped,
    c.delayed_until, c.housekeeping, c.purged_at, c.deduplicated_at);
}

}  // namespace

std::string encode(const Counters& counters) {
  Packer packer;
  packer.out.reserve(64);
  packer(counters_version);
  counter_fields(packer, counters);
  return packer.out.take();
}

std::optional<Counters> decode_counters(std::string_view bytes) {
  Unpacker unpacker(bytes);
  if (unpacker.in.u8() != counters_version) return std::nullopt;
  Counters counters;
  counter_fields(unpacker, counters);
  return unpacker.in.finished() ? std::optional(counters) : std::nullopt;
}

}  // namespace canopy::queue
