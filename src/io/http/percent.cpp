#include "io/http/percent.hpp"

#include <charconv>
#include <cstdint>
#include <iterator>
#include <optional>

#include <fmt/format.h>

namespace canopy::gateway {

namespace {

bool is_unreserved(char c) {
  return (c >= 'A' && c <= 'Z') || (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '-' ||
         c == '.' || c == '_' || c == '~';
}

// The byte of a %XX at the front.
std::optional<char> escape_at(std::string_view text) {
  if (text.size() < 3) return std::nullopt;
  std::uint8_t byte = 0;
  const char* const end = text.data() + 3;
  if (std::from_chars(text.data() + 1, end, byte, 16).ptr != end) return std::nullopt;
  return static_cast<char>(byte);
}

}  // namespace

void percent_decode(std::string_view text, bool plus_is_space, std::string& out) {
  for (std::size_t i = 0; i < text.size(); ++i) {
    if (text[i] == '%') {
      if (const auto byte = escape_at(text.substr(i))) {
        out += *byte;
        i += 2;
        continue;
      }
    }
    out += text[i] == '+' && plus_is_space ? ' ' : text[i];
  }
}

void percent_encode(std::string_view text, bool keep_slash, std::string& out) {
  for (const char c : text) {
    if (is_unreserved(c) || (c == '/' && keep_slash))
      out += c;
    else
      fmt::format_to(std::back_inserter(out), "%{:02X}", static_cast<unsigned char>(c));
  }
}

}  // namespace canopy::gateway
