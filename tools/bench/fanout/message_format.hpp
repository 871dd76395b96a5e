// The header of a benchmark message.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <cstring>

namespace canopy::fanout {

// The first byte of a message.
inline constexpr char kind_probe = 'P';  // tests the path before the measurement
inline constexpr char kind_data = 'D';
inline constexpr char kind_last = 'L';  // the final data message of a publisher

inline constexpr std::size_t sequence_offset = 1;
inline constexpr std::size_t time_offset = 9;
inline constexpr std::size_t publisher_offset = 17;  // one byte with the publisher's index
inline constexpr std::size_t header_bytes = 18;

inline void write_number(char* out, std::uint64_t value) { std::memcpy(out, &value, sizeof value); }

inline std::uint64_t read_number(const char* in) {
  std::uint64_t value = 0;
  std::memcpy(&value, in, sizeof value);
  return value;
}

// A clock that all processes of the machine share.
inline std::uint64_t now_ns() {
  return std::chrono::nanoseconds(std::chrono::steady_clock::now().time_since_epoch()).count();
}

}  // namespace canopy::fanout
