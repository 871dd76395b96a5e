#include "base/text.hpp"

#include <cstdint>
#include <cstring>

#include <boost/algorithm/hex.hpp>
#include <boost/locale/utf.hpp>

namespace canopy {

namespace {

std::uint8_t byte_at(std::string_view text, std::size_t index) noexcept {
  return static_cast<std::uint8_t>(text[index]);
}

}  // namespace

std::size_t utf8_size(std::string_view text) noexcept {
  namespace utf = boost::locale::utf;
  auto end = text.begin();
  const utf::code_point point = utf::utf_traits<char>::decode(end, text.end());
  if (point == utf::illegal || point == utf::incomplete) return 0;
  return static_cast<std::size_t>(end - text.begin());
}

bool is_utf8(std::string_view text) noexcept {
  for (std::uint64_t word = 0; text.size() >= sizeof word; text.remove_prefix(sizeof word)) {
    std::memcpy(&word, text.data(), sizeof word);
    if ((word & 0x8080'8080'8080'8080U) != 0) break;  // it is not all ASCII
  }
  while (!text.empty()) {
    const std::size_t size = utf8_size(text);
    if (size == 0) return false;
    text.remove_prefix(size);
  }
  return true;
}

bool is_control(std::string_view character) noexcept {
  const std::uint8_t lead = byte_at(character, 0);
  if (lead == 0xc2) return byte_at(character, 1) < 0xa0;  // C1
  return lead < 0x20 || lead == 0x7f;
}

bool is_printable(std::string_view text) noexcept {
  while (!text.empty() && text.front() >= ' ' && text.front() <= '~') text.remove_prefix(1);
  while (!text.empty()) {
    const std::size_t size = utf8_size(text);
    if (size == 0 || is_control(text.substr(0, size))) return false;
    text.remove_prefix(size);
  }
  return true;
}

bool is_valid_name(std::string_view name) noexcept {
  return !name.empty() && name.size() <= max_name_size && is_printable(name);
}

std::string to_hex(std::string_view bytes) {
  std::string hex(2 * bytes.size(), '\0');
  boost::algorithm::hex_lower(bytes, hex.data());
  return hex;
}

std::optional<std::string> from_hex(const std::string& hex) {
  try {
    return boost::algorithm::unhex(hex);
  } catch (const boost::algorithm::hex_decode_error&) {
    return std::nullopt;
  }
}

}  // namespace canopy
