#include "base/text_reader.hpp"

#include <algorithm>
#include <array>

#include <fmt/format.h>

namespace canopy {

std::string_view trim_blanks(std::string_view text) noexcept {
  static constexpr std::array<std::string_view, 9> blanks{
      " ", "\t", "\r", "\n", "\u00a0", "\u200b", "\u202f", "\u3000", "\ufeff"};
  for (std::size_t before = 0; before != text.size();) {
    before = text.size();
    for (const std::string_view blank : blanks) {
      if (text.starts_with(blank)) text.remove_prefix(blank.size());
      if (text.ends_with(blank)) text.remove_suffix(blank.size());
    }
  }
  return text;
}

bool looks_like_utf16(std::string_view text) noexcept {
  if (text.size() < 4) return false;
  return (text.starts_with("\xff\xfe") && text[3] == '\0') ||
         (text.starts_with("\xfe\xff") && text[2] == '\0');
}

std::string_view encoding_problem(std::string_view text) noexcept {
  using namespace std::string_view_literals;
  // Whether the first characters are ASCII in code units of `width` bytes, in either byte order.
  const auto is_wide = [text](std::size_t width) {
    const std::string_view start = text.substr(0, 4 * width);
    const auto has_ascii_at = [&](std::size_t place) {
      for (std::size_t i = 0; i < start.size(); ++i)
        if ((start[i] != '\0') != (i % width == place)) return false;
      return true;
    };
    return start.size() >= 2 * width && (has_ascii_at(0) || has_ascii_at(width - 1));
  };
  if (text.starts_with("\xff\xfe\0\0"sv) || text.starts_with("\0\0\xfe\xff"sv) || is_wide(4))
    return "the text is UTF-32: save it as UTF-8";
  if (looks_like_utf16(text) || is_wide(2)) return utf16_problem;
  if (text.starts_with("\x1f\x8b\x08")) return "the text is compressed with gzip: decompress it";
  return {};
}

std::string describe_position(std::string_view text, std::size_t offset) {
  const std::string_view before = without_byte_order_mark(text.substr(0, offset));
  const std::string_view line = before.substr(before.rfind('\n') + 1);
  const auto starts_character = [](unsigned char byte) { return (byte & 0xc0U) != 0x80U; };
  return fmt::format("line {}, column {}", std::ranges::count(before, '\n') + 1,
                     std::ranges::count_if(line, starts_character) + 1);
}

std::optional<std::string_view> TextLines::next() noexcept {
  if (rest_.empty()) return std::nullopt;
  const std::string_view line = rest_.substr(0, rest_.find_first_of("\r\n"));
  rest_.remove_prefix(line.size());
  if (rest_.starts_with('\r')) rest_.remove_prefix(1);
  if (rest_.starts_with('\n')) rest_.remove_prefix(1);
  ++number_;
  return line;
}

}  // namespace canopy
