#include "common/escaped.hpp"

#include <algorithm>
#include <array>
#include <cstdint>
#include <cstring>

#include <fmt/format.h>

#include "base/text.hpp"

namespace canopy::tools {
namespace {

// Each lane collects its own finding, so the lanes are combined only once, at the end.
bool is_printable_ascii(std::string_view text) {
  using Lanes = unsigned char __attribute__((vector_size(16)));
  Lanes special{};
  std::size_t at = 0;
  for (; at + sizeof(Lanes) <= text.size(); at += sizeof(Lanes)) {
    Lanes bytes;
    std::memcpy(&bytes, text.data() + at, sizeof bytes);
    special |= static_cast<Lanes>((bytes - ' ') > ('~' - ' '));
  }
  std::array<std::uint64_t, 2> halves{};
  std::memcpy(halves.data(), &special, sizeof special);
  return (halves[0] | halves[1]) == 0 &&
         std::ranges::all_of(text.substr(at), [](char byte) { return byte >= ' ' && byte <= '~'; });
}

}  // namespace

std::string escaped(std::string_view text) {
  std::string out;
  while (!text.empty()) {
    const std::size_t size = utf8_size(text);
    const std::string_view character = text.substr(0, std::max<std::size_t>(size, 1));
    if (size > 0 && !is_control(character)) {
      out += character;
    } else if (character == "\n") {
      out += "\\n";
    } else if (character == "\t") {
      out += "\\t";
    } else if (character == "\r") {
      out += "\\r";
    } else {
      for (const char byte : character)
        out += fmt::format("\\x{:02x}", static_cast<unsigned char>(byte));
    }
    text.remove_prefix(character.size());
  }
  return out;
}

void append_escaped(std::string& out, std::string_view text) {
  for (;; out += "\\\\") {
    const std::string_view piece = text.substr(0, text.find('\\'));
    if (is_printable_ascii(piece))
      out += piece;
    else
      out += escaped(piece);
    if (piece.size() == text.size()) return;
    text.remove_prefix(piece.size() + 1);
  }
}

}  // namespace canopy::tools
