// The rules shared by every reader of text that users write: a leading UTF-8 byte order mark
// is ignored, lines end with LF or CRLF, and errors name a line and a column. Nothing here
// does I/O, and returned views point into the caller's text.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

namespace canopy {

constexpr std::string_view without_byte_order_mark(std::string_view text) noexcept {
  constexpr std::string_view mark = "\xef\xbb\xbf";
  if (text.starts_with(mark)) text.remove_prefix(mark.size());
  return text;
}

// Removes the rest of a CRLF from a line that was split off at its LF.
constexpr std::string_view without_carriage_return(std::string_view line) noexcept {
  if (line.ends_with('\r')) line.remove_suffix(1);
  return line;
}

// Removes invisible characters from both ends: ASCII white space, no-break and zero-width
// spaces, and byte order marks.
std::string_view trim_blanks(std::string_view text) noexcept;

// Names the first byte that is NUL or not UTF-8, as in "line 3, column 7: not UTF-8 text". The
// result is empty if there is none.
std::string encoding_problem(std::string_view text);

// Returns "line 3, column 7" for a byte offset. Both count from 1; columns count characters.
std::string describe_position(std::string_view text, std::size_t offset);

// Splits a complete text into lines. A CR without an LF also ends a line.
class TextLines {
 public:
  explicit TextLines(std::string_view text) noexcept : rest_(without_byte_order_mark(text)) {}

  // Returns the next line without its line end, or nothing after the last line.
  std::optional<std::string_view> next() noexcept;

  // The number of the line that next() returned last.
  std::size_t number() const noexcept { return number_; }

 private:
  std::string_view rest_;
  std::size_t number_ = 0;
};

}  // namespace canopy
