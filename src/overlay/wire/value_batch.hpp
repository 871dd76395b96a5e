// A batch (batch.hpp) of the last messages of a log's names. Unlike the messages of a named batch,
// they share neither a publisher nor a range of positions. Its entries are
//
//     u64 epoch | u64 position | u64 time | publisher | u64 incarnation | entry of a named batch
#pragma once

#include "overlay/wire/named_batch.hpp"

namespace canopy::wire {

struct ValueEntry {
  static constexpr std::size_t word = sizeof(std::uint64_t);
  static constexpr std::size_t publisher_offset = 3 * word;
  static constexpr std::size_t incarnation_offset = publisher_offset + Id::byte_count;
  static constexpr std::size_t prefix_size = incarnation_offset + word;

  std::uint64_t epoch = 0;
  std::uint64_t position = 0;
  std::uint64_t time_ms = 0;
  std::string_view publisher;  // the bytes of an Id
  std::uint64_t incarnation = 0;
  NamedEntry message;

  static bool is_valid(std::string_view entry) {
    if (entry.size() < prefix_size || !NamedEntry::is_valid(entry.substr(prefix_size)))
      return false;
    const ValueEntry value = parse(entry);
    return value.position != 0 && !value.message.name.empty() &&
           has_valid_contents(value.message.content, 1, entry.size());
  }
  // The entry must be valid.
  static ValueEntry parse(std::string_view entry) noexcept {
    const auto word_at = [&](std::size_t offset) {
      return load_big_endian<std::uint64_t>(entry.data() + offset);
    };
    return {word_at(0),
            word_at(word),
            word_at(2 * word),
            entry.substr(publisher_offset, Id::byte_count),
            word_at(incarnation_offset),
            NamedEntry::parse(entry.substr(prefix_size))};
  }

  std::size_t size() const noexcept { return prefix_size + message.size(); }

  void append_to(BatchWriter& batch) const {
    char* to = batch.append(size());
    store_big_endian(to, epoch);
    store_big_endian(to + word, position);
    store_big_endian(to + 2 * word, time_ms);
    copy_bytes(publisher, to + publisher_offset);
    store_big_endian(to + incarnation_offset, incarnation);
    message.write_to(to + prefix_size);
  }
};

inline bool is_value_batch(std::string_view body, std::uint32_t count) {
  if (!is_batch(body, count)) return false;
  for (BatchReader reader(body, count); !reader.done();)
    if (!ValueEntry::is_valid(reader.next())) return false;
  return true;
}

}  // namespace canopy::wire
