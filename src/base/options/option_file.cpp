#include "base/options/option_file.hpp"

#include <algorithm>
#include <optional>
#include <sstream>

#include <fmt/format.h>
#include <toml++/toml.h>

namespace canopy {

namespace {

constexpr std::size_t key_parts_max = 8;
constexpr std::size_t key_bytes_max = 255;

// The offset of the last character of the TOML string that opens at `start`.
std::size_t toml_string_end(std::string_view text, std::size_t start) {
  const char quote = text[start];
  const std::string triple(3, quote);
  const bool multiline = text.substr(start).starts_with(triple);
  for (std::size_t at = start + (multiline ? 3 : 1); at < text.size(); ++at) {
    if (text[at] == '\\' && quote == '"')
      ++at;
    else if (!multiline && text[at] == quote)
      return at;
    else if (multiline && text.substr(at).starts_with(triple))
      return std::min(text.find_first_not_of(quote, at), text.size()) - 1;
  }
  return text.size();
}

// toml++ limits the nesting of values, but recurses for each part of a dotted key until the stack
// overflows. Returns the line of the first key with too many parts.
std::optional<std::size_t> find_deep_key(std::string_view text) {
  std::size_t dots = 0;
  for (std::size_t at = 0; at < text.size(); ++at) {
    const char c = text[at];
    if (c == '"' || c == '\'')
      at = toml_string_end(text, at);
    else if (c == '#')
      at = std::min(text.find('\n', at), text.size()) - 1;
    else if (c == '\n' || c == '=' || c == ',')
      dots = 0;
    else if (c == '.' && ++dots == key_parts_max)
      return static_cast<std::size_t>(std::ranges::count(text.substr(0, at), '\n')) + 1;
  }
  return std::nullopt;
}

std::string text_of(const toml::node& node) {
  if (const auto* text = node.as_string()) return text->get();
  if (const auto* flag = node.as_boolean()) return flag->get() ? "true" : "false";
  if (const auto* number = node.as_integer()) return std::to_string(number->get());
  std::ostringstream out;
  node.visit([&out](const auto& value) { out << value; });
  return std::move(out).str();
}

class Reader {
 public:
  Reader(std::string_view file_name, OptionFile& out) : file_name_(file_name), out_(out) {}

  void read(const toml::table& table, const std::string& prefix) {
    for (const auto& [key, node] : table) {
      const std::string name = prefix + std::string(key.str());
      if (name.size() > key_bytes_max) {
        out_.problems.push_back(fmt::format("{}:{}: a key has more than {} bytes", file_name_,
                                            node.source().begin.line, key_bytes_max));
        continue;
      }
      if (const auto* inner = node.as_table()) {
        read(*inner, name + ".");
        continue;
      }
      OptionFileEntry entry{
          name, {}, node.is_array(), node.source().begin.line, node.is_floating_point()};
      if (const auto* array = node.as_array()) {
        read_array(*array, entry);
      } else {
        entry.values.push_back(text_of(node));
      }
      out_.entries.push_back(std::move(entry));
    }
  }

 private:
  void read_array(const toml::array& array, OptionFileEntry& entry) {
    for (const toml::node& element : array) {
      if (element.is_table() || element.is_array()) {
        out_.problems.push_back(fmt::format("{}:{}: {}: a list holds plain values only", file_name_,
                                            entry.line, entry.name));
        return;
      }
      entry.values.push_back(text_of(element));
    }
  }

  std::string_view file_name_;
  OptionFile& out_;
};

}  // namespace

OptionFile parse_option_file(std::string_view file_name, std::string_view text) {
  OptionFile file;
  if (const auto line = find_deep_key(text)) {
    file.problems.push_back(
        fmt::format("{}:{}: a key or unquoted value has more than {} dotted parts", file_name,
                    *line, key_parts_max));
    return file;
  }
  try {
    const toml::table table = toml::parse(text, file_name);
    Reader(file_name, file).read(table, "");
  } catch (const toml::parse_error& error) {
    file.problems.push_back(fmt::format("{}:{}: not valid TOML: {} (column {})", file_name,
                                        error.source().begin.line, error.description(),
                                        error.source().begin.column));
  }
  // toml++ keeps its tables sorted by key.
  std::stable_sort(file.entries.begin(), file.entries.end(),
                   [](const auto& a, const auto& b) { return a.line < b.line; });
  return file;
}

}  // namespace canopy
