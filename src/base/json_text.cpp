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

std::string describe_json_error(std::string_view text, std::size_t offset,
                                const boost::system::error_code& error, std::size_t depth_max) {
  if (std::string problem = encoding_problem(text); !problem.empty()) return problem;
  const std::string position = describe_position(text, offset);
  if (error == boost::json::error::too_deep)
    return fmt::format("{}: too deep (the limit is {} levels)", position, depth_max);
  return fmt::format("{}: {}{}", position, error.message(),
                     json_syntax_hint(text.substr(0, offset), text.substr(offset)));
}

boost::json::value parse_json_text(std::string_view text) {
  text = without_byte_order_mark(text);
  const boost::json::parse_options options;
  boost::json::stream_parser parser({}, options);
  boost::json::error_code error;
  const std::size_t offset = parser.write(text.data(), text.size(), error);
  if (!error) parser.finish(error);
  if (!error) return parser.release();
  throw std::runtime_error("not JSON: " +
                           describe_json_error(text, offset, error, options.max_depth));
}

}  // namespace canopy
