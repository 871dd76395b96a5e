#include "overlay/delivery/last_names.hpp"

#include <cstring>

namespace canopy::delivery {
namespace {

// A record starts with the message's id: its publisher, incarnation and sequence number.
constexpr std::size_t id_size = Id::byte_count + 2 * sizeof(std::uint64_t);
constexpr std::size_t slot_overhead = 64;

}  // namespace

void LastNames::record(std::uint64_t name_hash, const wire::MessageId& id, std::string_view content,
                       MonoTime now) {
  const auto size = static_cast<std::uint32_t>(id_size + content.size());
  Slot* slot = &newer_.slots[name_hash];
  if (slot->capacity < size) {
    // A slot that has to grow gets some spare room, so a name whose messages vary in size soon
    // stops moving.
    const std::uint32_t capacity = slot->capacity == 0 ? size : size + size / 2;
    const auto fits = [&] {
      return newer_.bytes.size() + capacity + newer_.slots.size() * slot_overhead <=
             generation_bytes_max_;
    };
    if (!fits()) {
      newer_.slots.erase(name_hash);
      if (capacity + slot_overhead > generation_bytes_max_) {
        // The message is too large to keep, and an earlier one must not be taken for the last.
        older_.slots.erase(name_hash);
        return;
      }
      std::swap(newer_, older_);
      newer_.slots.clear();
      newer_.bytes.clear();
      slot = &newer_.slots[name_hash];
    }
    *slot = {newer_.bytes.size(), size, capacity};
    newer_.bytes.resize(newer_.bytes.size() + capacity);
  }
  slot->size = size;
  slot->arrived_at = now;
  if (id.publisher != publisher_.first) publisher_ = {id.publisher, id.publisher.to_bytes()};
  char* to = newer_.bytes.data() + slot->offset + Id::byte_count;
  std::memcpy(to - Id::byte_count, publisher_.second.data(), Id::byte_count);
  wire::store_big_endian(to, id.incarnation);
  wire::store_big_endian(to + sizeof(id.incarnation), id.sequence);
  wire::copy_bytes(content, to + sizeof(id.incarnation) + sizeof(id.sequence));
}

std::string_view LastNames::find(std::uint64_t name_hash) const {
  for (const Generation* generation : {&newer_, &older_}) {
    const auto slot = generation->slots.find(name_hash);
    if (slot != generation->slots.end())
      return {generation->bytes.data() + slot->second.offset, slot->second.size};
  }
  return {};
}

MonoTime LastNames::arrived_at(std::uint64_t name_hash) const {
  return (newer_.slots.contains(name_hash) ? newer_ : older_).slots.at(name_hash).arrived_at;
}

std::optional<wire::Multicast> LastNames::decode(const Buffer& record) {
  if (record.size() <= id_size) return std::nullopt;
  Id::Bytes publisher{};
  std::copy_n(record.data(), publisher.size(), publisher.begin());
  const char* numbers = record.data() + publisher.size();
  wire::Multicast message;
  message.id = {Id::from_bytes(publisher), wire::load_big_endian<std::uint64_t>(numbers),
                wire::load_big_endian<std::uint64_t>(numbers + sizeof(std::uint64_t))};
  message.body = record.slice(id_size, record.size() - id_size);
  return message;
}

}  // namespace canopy::delivery
