// The header of a benchmark message. It is printable text, so that it also passes through
// `canopy publish --lines` and `canopy join` unchanged.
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

inline constexpr std::size_t publisher_offset = 1;
inline constexpr std::size_t sequence_offset = 17;
inline constexpr std::size_t time_offset = 33;
inline constexpr std::size_t header_bytes = 49;

inline constexpr std::uint64_t low_nibbles = 0x0f0f0f0f0f0f0f0f;

// Writes 16 characters from '@' to 'O', each of which holds four bits.
inline void write_number(char* out, std::uint64_t value) {
  constexpr std::uint64_t letters = 0x4040404040404040;
  const std::uint64_t words[] = {(value & low_nibbles) | letters,
                                 ((value >> 4) & low_nibbles) | letters};
  std::memcpy(out, words, sizeof words);
}

inline std::uint64_t read_number(const char* in) {
  std::uint64_t words[2];
  std::memcpy(words, in, sizeof words);
  return (words[0] & low_nibbles) | ((words[1] & low_nibbles) << 4);
}

// A clock that all processes of the machine share.
inline std::uint64_t now_ns() {
  return std::chrono::nanoseconds(std::chrono::steady_clock::now().time_since_epoch()).count();
}

}  // namespace canopy::fanout
