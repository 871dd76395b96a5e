#include "io/json_attribute.hpp"

#include <cstdlib>
#include <stdexcept>

#include <fmt/format.h>

#include "base/json_text.hpp"
#include "base/text_reader.hpp"
#include "base/user_file.hpp"

namespace canopy {
namespace {

constexpr std::string_view file_scheme = "file://";
constexpr std::size_t json_file_bytes_max = std::size_t{4} << 20;

bool takes_json(std::string_view attribute) { return attribute.ends_with("Policy"); }

}  // namespace

std::string read_json_argument(std::string_view argument) {
  if (!argument.starts_with(file_scheme)) return std::string(without_byte_order_mark(argument));
  const std::string path(argument.substr(file_scheme.size()));
  try {
    // The daemon reads its options' files more than once, which a pipe would not allow.
    const std::string text =
        read_text_file(resolve_user_path(path, std::getenv("HOME")), json_file_bytes_max);
    // An empty value would mean no policy or filter at all.
    if (trim_blanks(text).empty()) throw std::runtime_error("it is empty");
    parse_json_text(text);
    return std::string(trim_blanks(text));
  } catch (const std::runtime_error& error) {
    throw std::runtime_error(fmt::format("cannot read {}: {}", path, error.what()));
  }
}

std::string read_attribute_value(std::string_view name, std::string_view value) {
  try {
    return takes_json(name) ? read_json_argument(value) : std::string(value);
  } catch (const std::runtime_error& error) {
    throw std::runtime_error(fmt::format("{}: {}", name, error.what()));
  }
}

std::string explain_attribute(std::string_view name, std::string_view value) {
  if (!takes_json(name) || value.empty()) return {};
  try {
    const boost::json::value document = parse_json_text(value);
    if (!document.is_object()) return fmt::format(" {} must be a JSON object.", name);
    if (name == "Policy" && !document.get_object().contains("Statement"))
      return " Policy has no Statement.";
    return {};
  } catch (const std::runtime_error& error) {
    return fmt::format(
        " {}: {}.{}", name, error.what(),
        trim_blanks(value).starts_with('{') ? "" : " To read a file, give file://PATH.");
  }
}

}  // namespace canopy
