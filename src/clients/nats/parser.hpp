// Reads the commands of the NATS client protocol from a buffer. A pure function, so the result does
// not depend on how the bytes arrived.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

namespace canopy::clients::nats {

// The limit for a line after its verb.
inline constexpr std::size_t arguments_bytes_max = 4096;

enum class Operation : std::uint8_t {
  connect,
  publish,  // PUB and HPUB
  subscribe,
  unsubscribe,
  ping,
  pong,
  ignored,  // +OK and INFO
  error,    // -ERR
};

// The views point into the input.
struct Command {
  Operation operation = Operation::ignored;
  std::string_view subject = {};
  std::string_view reply = {};
  std::string_view queue = {};
  std::string_view sid = {};
  std::string_view header_block = {};
  std::string_view payload = {};  // also the argument of CONNECT and -ERR
  std::uint64_t messages_max = 0;
  bool has_headers = false;  // HPUB, even with an empty block

  friend bool operator==(const Command&, const Command&) = default;
};

enum class ParseStatus : std::uint8_t {
  complete,
  incomplete,
  unknown_operation,  // also a body that does not end in CRLF
  bad_arguments,
  line_too_long,
  payload_too_large,
};

struct Parsed {
  ParseStatus status = ParseStatus::incomplete;
  std::size_t size = 0;  // of a complete command
  Command command = {};
};

// Reads the first command. `payload_bytes_max` includes the header block.
Parsed parse_command(std::string_view input, std::size_t payload_bytes_max) noexcept;

// Whether the text can be one argument of a line.
bool is_argument(std::string_view text) noexcept;

}  // namespace canopy::clients::nats
