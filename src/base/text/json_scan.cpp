#include "base/text/json_scan.hpp"

#include <algorithm>
#include <array>
#include <charconv>
#include <vector>

#include <fmt/format.h>

#include "base/text.hpp"
#include "base/text/excerpt.hpp"
#include "base/text_reader.hpp"

namespace canopy {
namespace {

// The offset of the quote that closes the string which opens at `start`, or else of the last byte.
std::size_t json_string_end(std::string_view text, std::size_t start) {
  for (std::size_t at = start; (at = text.find('"', at + 1)) != std::string_view::npos;) {
    const std::size_t backslashes = at - 1 - text.find_last_not_of('\\', at - 1);
    if (backslashes % 2 == 0) return at;
  }
  return text.size() - 1;
}

constexpr std::size_t unicode_escape_size = 6;
constexpr unsigned first_high_surrogate = 0xd800;
constexpr unsigned first_low_surrogate = 0xdc00;

bool starts_with_surrogate(std::string_view text, unsigned first) {
  if (text.size() < unicode_escape_size || !text.starts_with("\\u")) return false;
  unsigned unit = 0;
  std::from_chars(text.data() + 2, text.data() + unicode_escape_size, unit, 16);
  return unit >= first && unit < first + 0x400;
}

void append_with_paired_surrogates(std::string& out, std::string_view text) {
  while (!text.empty()) {
    std::size_t size = text.front() == '\\' ? 2 : text.find('\\');
    const bool high = starts_with_surrogate(text, first_high_surrogate);
    if (high && starts_with_surrogate(text.substr(unicode_escape_size), first_low_surrogate)) {
      size = 2 * unicode_escape_size;
    } else if (high || starts_with_surrogate(text, first_low_surrogate)) {
      out += "\\ufffd";
      text.remove_prefix(unicode_escape_size);
      continue;
    }
    out += text.substr(0, size);
    text.remove_prefix(std::min(size, text.size()));
  }
}

// The offset of the bracket that closes the container which opens at `start`, or the text's size.
std::size_t json_container_end(std::string_view text, std::size_t start) {
  std::size_t depth = 0;
  for (std::size_t at = start; at < text.size(); ++at) {
    const char c = text[at];
    if (c == '"') at = json_string_end(text, at);
    if (c == '[' || c == '{') ++depth;
    if ((c == ']' || c == '}') && --depth == 0) return at;
  }
  return text.size();
}

}  // namespace

std::optional<JsonExcess> find_json_excess(std::string_view text, JsonCountLimits limits) {
  if (text.size() <= std::min(limits.elements_max, limits.values_max)) return std::nullopt;
  struct Container {
    bool is_array;
    std::size_t size;
  };
  std::array<Container, 128> open{};  // every parser refuses what is deeper
  std::size_t depth = 0;
  std::size_t values = 0;
  std::string_view member;
  for (std::size_t at = 0; at < text.size(); ++at) {
    const char c = text[at];
    if (c == '"') {
      const std::size_t end = json_string_end(text, at);
      if (depth == 1 && !open[0].is_array) member = text.substr(at + 1, end - at - 1);
      at = end;
      continue;
    }
    if (c == '[' || c == '{') {
      if (depth == open.size()) break;
      open[depth++] = {c == '[', 0};
    } else if (depth > 0 && (c == ']' || c == '}')) {
      --depth;
      continue;
    } else if (depth == 0 || c != ',') {
      continue;
    }
    // A value follows, unless the container is empty.
    Container& inner = open[depth - 1];
    const bool too_long = ++inner.size > limits.elements_max && inner.is_array;
    if (!too_long && ++values <= limits.values_max) continue;
    if (depth == 1) member = {};
    std::string what = fmt::format("the request must have at most {} values", limits.values_max);
    if (too_long)
      what = fmt::format("{} must have at most {} elements",
                         depth == 2 && !member.empty()
                             ? "'" + printable_excerpt(member, max_name_size) + "'"
                             : "an array",
                         limits.elements_max);
    return JsonExcess{fmt::format("{}: {}", describe_position(text, at + 1), what), member,
                      depth > 1 ? open[1].size : 0};
  }
  return std::nullopt;
}

std::string flattened_json(std::string_view text, std::size_t depth_max) {
  enum class Open : char { object, array, merged_array };
  std::vector<Open> open;
  std::size_t depth = 0;
  char previous = '\0';  // the last character that is not white space
  std::string out;
  for (std::size_t at = 0; at < text.size(); ++at) {
    const char c = text[at];
    const bool opens = c == '[' || c == '{';
    const bool closes = (c == ']' || c == '}') && !open.empty();
    if (c == '"') {
      const std::size_t end = json_string_end(text, at);
      append_with_paired_surrogates(out, text.substr(at, end + 1 - at));
      at = end;
    } else if (c == '[' && !open.empty() && open.back() != Open::object) {
      // Empty objects stand in for the brackets, so that the commas stay valid or invalid.
      open.push_back(Open::merged_array);
      out += "{},";
    } else if (c == ']' && closes && open.back() == Open::merged_array) {
      open.pop_back();
      out += previous == '[' ? "{}" : ",{}";
    } else if (opens && depth == depth_max) {
      at = json_container_end(text, at);
      out += "{}";
      previous = '}';
      continue;
    } else {
      out += c;
      if (opens) {
        open.push_back(c == '[' ? Open::array : Open::object);
        ++depth;
      } else if (closes) {
        if (open.back() != Open::merged_array) --depth;
        open.pop_back();
      }
    }
    if (std::string_view(" \t\r\n").find(c) == std::string_view::npos) previous = c;
  }
  return out;
}

}  // namespace canopy
