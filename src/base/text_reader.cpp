#include "base/text_reader.hpp"

#include <algorithm>
#include <array>

#include <fmt/format.h>

#include "base/text.hpp"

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

std::string encoding_problem(std::string_view text) {
  std::string_view rest = text;
  while (const std::size_t size = rest.starts_with('\0') ? 0 : utf8_size(rest))
    rest.remove_prefix(size);
  if (rest.empty()) return {};
  return describe_position(text, text.size() - rest.size()) + ": not UTF-8 text";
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
