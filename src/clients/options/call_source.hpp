// What a client has to provide so that the tables of call_options.hpp can read its options.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace canopy::clients {

// How options are written: --queue-group, queue_group or queue-group. WebSocket commands are
// written like HTTP, and Python passes its keywords to C.
enum Dialect : std::uint8_t { in_command = 1, in_http = 2, in_c = 4 };
using Dialects = unsigned;
inline constexpr Dialects in_all = in_command | in_http | in_c;

std::string spelled(std::string_view name, Dialect dialect);

struct OptionSpec {
  // A numeral is text that JSON may also give as a number. A list may be given several times.
  enum Kind : std::uint8_t { flag, text, numeral, list };

  std::string name;
  Kind kind;
  const char* value_name;
  const char* help;
  std::string http_name = spelled(name, in_http);
};

class CallSource {
 public:
  virtual ~CallSource() = default;

  virtual Dialect dialect() const = 0;
  virtual bool is_set(const OptionSpec& flag) = 0;
  virtual std::vector<std::string> values(const OptionSpec& option) = 0;
  // Throws the client's own error.
  virtual void refuse(const std::string& message) const = 0;
};

}  // namespace canopy::clients
