// A batch (batch.hpp) whose messages each have their own name. Its entries are
//
//     u64 number | u16 name size | name | content
//
// Between peers, `number` is the sequence of the message's id. Before the message has an id, it is
// the hash of its key, or 0.
#pragma once

#include "overlay/wire/batch.hpp"
#include "overlay/wire/group_types.hpp"

namespace canopy::wire {

inline constexpr std::size_t long_name_bytes_max = 4096;
inline constexpr std::size_t named_prefix_size = sizeof(std::uint64_t) + sizeof(std::uint16_t);

struct NamedEntry {
  std::uint64_t number = 0;
  std::string_view name;
  std::string_view content;

  static bool is_valid(std::string_view entry) noexcept {
    return entry.size() >= named_prefix_size &&
           name_size(entry) <= std::min(long_name_bytes_max, entry.size() - named_prefix_size);
  }
  // The entry must be valid.
  static NamedEntry parse(std::string_view entry) noexcept {
    const std::size_t size = name_size(entry);
    return {load_big_endian<std::uint64_t>(entry.data()), entry.substr(named_prefix_size, size),
            entry.substr(named_prefix_size + size)};
  }

  std::size_t size() const noexcept { return named_prefix_size + name.size() + content.size(); }

  // Appends this entry. Returns the place of `extra` further bytes of content.
  char* append_to(BatchWriter& batch, std::size_t extra = 0) const {
    return write_to(batch.append(size() + extra));
  }
  // Returns the end of the entry.
  char* write_to(char* to) const noexcept {
    store_big_endian(to, number);
    store_big_endian(to + sizeof(number), static_cast<std::uint16_t>(name.size()));
    return copy_bytes(content, copy_bytes(name, to + named_prefix_size));
  }

 private:
  static std::size_t name_size(std::string_view entry) noexcept {
    return load_big_endian<std::uint16_t>(entry.data() + sizeof(std::uint64_t));
  }
};

// A plain batch whose messages have one name, and the ids from `first` on.
struct UniformBatch {
  MessageId first;
  std::string_view name;
  Batch batch;

  // Calls `visit` with one or more named batches that have these messages.
  template <class Visit>
  void for_each_named_batch(const Visit& visit) const {
    BatchWriter writer;
    writer.reserve(batch.body.size() + batch.count * (named_prefix_size + name.size()),
                   batch.count);
    NamedEntry entry{first.sequence, name, {}};
    for (BatchReader reader(batch.body.view(), batch.count); !reader.done(); ++entry.number) {
      entry.content = reader.next();
      if (!writer.has_room_for(entry.size())) visit(writer.finish());
      entry.append_to(writer);
    }
    visit(writer.finish());
  }
};

}  // namespace canopy::wire
