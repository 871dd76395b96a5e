#include "base/json_text.hpp"

#include <stdexcept>
#include <string>

#include <boost/json/stream_parser.hpp>
#include <fmt/format.h>

#include "base/text_reader.hpp"

namespace canopy {
namespace {

std::string_view json_syntax_hint(std::string_view before, std::string_view rest) {
  if (rest.starts_with('/') || rest.starts_with('#')) return " (JSON has no comments)";
  if (rest.starts_with('\'') || rest.starts_with("\u201c")) return " (use plain double quotes)";
  if (rest.starts_with("\u00a0")) return " (this is a no-break space)";
  const bool closes = rest.starts_with(']') || rest.starts_with('}');
  if (closes && trim_blanks(before).ends_with(',')) return " (remove the trailing comma)";
  return {};
}

}  // namespace

boost::json::value parse_json_text(std::string_view text) {
  if (looks_like_utf16(text)) throw std::runtime_error(std::string(utf16_problem));
  text = without_byte_order_mark(text);
  boost::json::stream_parser parser;
  boost::json::error_code error;
  const std::size_t offset = parser.write(text.data(), text.size(), error);
  if (!error) parser.finish(error);
  if (!error) return parser.release();
  throw std::runtime_error(
      fmt::format("not JSON: {}: {}{}", describe_position(text, offset), error.message(),
                  json_syntax_hint(text.substr(0, offset), text.substr(offset))));
}

}  // namespace canopy
