// How a durable group's log is stored in the records of one hidden queue. Values are messages of
// proto/durable.proto, and numbers in keys are big-endian.
//
//   c name                          Consumer
//   d                               the group's definition
//   h                               Head
//   i generation last position      IdRecord
//   j                               IdRecord of the retained series
//   m last position                 Chunk
//   r table publisher incarnation   Receipt
//   t time first position           Extent
//   v name                          Chunk with the name's last message
#pragma once

#include "base/codec/big_endian.hpp"
#include "overlay/wire/durable_messages.hpp"
#include "storage/queue/api/actions.hpp"

namespace canopy::durable {

inline constexpr const char* region = "durable/groups";
inline constexpr const char* account = "000000000000";
inline constexpr const char* head_key = "h";
inline constexpr const char* definition_key = "d";
inline constexpr const char* series_key = "j";

inline std::string key_number(std::uint64_t number) {
  std::string bytes(sizeof number, '\0');
  wire::store_big_endian(bytes.data(), number);
  return bytes;
}

inline std::string consumer_key(const std::string& name) { return 'c' + name; }
inline std::string chunk_key(std::uint64_t last) { return 'm' + key_number(last); }
inline std::uint64_t last_of(const std::string& key_of_chunk) {
  return wire::load_big_endian<std::uint64_t>(key_of_chunk.data() + 1);
}
inline std::string receipt_table(std::uint32_t table) { return 'r' + std::to_string(table); }

inline std::string receipt_key(std::uint32_t table, const durable::Chunk& chunk) {
  return receipt_table(table) + chunk.publisher() + key_number(chunk.incarnation());
}

inline std::string ids_key(std::uint64_t generation, std::uint64_t last) {
  return 'i' + key_number(generation) + key_number(last);
}

inline std::uint64_t generation_of(const std::string& key_of_ids) {
  return wire::load_big_endian<std::uint64_t>(key_of_ids.data() + 1);
}

inline std::string extent_key(std::uint64_t time, std::uint64_t first) {
  return 't' + key_number(time) + key_number(first);
}

inline std::string value_key(const std::string& name) { return 'v' + name; }
inline std::string_view name_in(std::string_view key_of_value) { return key_of_value.substr(1); }

// Reads from `first` to the end of the keys that start with the same letter.
inline queue::ReadRecords read_table(const std::string& first, std::size_t count_max) {
  constexpr std::size_t page_bytes = std::size_t{512} << 10;
  return {first, std::string(1, static_cast<char>(first.front() + 1)), count_max, page_bytes};
}

}  // namespace canopy::durable
