#include "canopy/output/payload_format.hpp"

#include <utility>

#include <unistd.h>

#include "canopy/output/output.hpp"

namespace canopy::tools {
namespace {

std::optional<std::string> parse_delimiter(std::string_view text) {
  if (text == "newline") return "\n";
  if (text == "nul" || text == "null") return std::string(1, '\0');
  if (text == "none") return "";
  constexpr std::string_view letters = "nrt0\\";
  constexpr char meanings[] = {'\n', '\r', '\t', '\0', '\\'};
  std::string bytes;
  for (std::size_t at = 0; at < text.size(); ++at) {
    if (text[at] != '\\') {
      bytes += text[at];
      continue;
    }
    const std::size_t escape = ++at < text.size() ? letters.find(text[at]) : std::string_view::npos;
    if (escape == std::string_view::npos) return std::nullopt;
    bytes += meanings[escape];
  }
  return bytes;
}

}  // namespace

void add_raw_options(cli::Command command, RawOptions& options) {
  command.flag("--raw", options.raw,
               "Write the exact bytes instead of escaping control characters");
  const auto read = [&options](const std::string& text) -> std::string {
    options.delimiter = parse_delimiter(text);
    return options.delimiter ? "" : R"(the only escapes are \n, \r, \t, \0 and \\)";
  };
  command
      .option_read_by("--delimiter", read,
                      "Written after each message; implies --raw (default newline, or none for a "
                      "single message)")
      .value_name("newline|nul|none|TEXT");
}

PayloadFormat::PayloadFormat(const RawOptions& options, bool single, bool as_json)
    : raw_(options.raw || options.delimiter),
      delimiter_(options.delimiter.value_or(raw_ && single ? "" : "\n")),
      should_warn_(::isatty(STDOUT_FILENO) == 0) {
  if (raw_ && as_json) throw UsageError("--json cannot be combined with --raw or --delimiter");
}

void PayloadFormat::append(std::string& out, std::string_view payload) {
  if (raw_) {
    out.append(payload).append(delimiter_);
    return;
  }
  const std::size_t before = out.size();
  append_escaped(out, payload);
  if (out.size() - before != payload.size() && std::exchange(should_warn_, false))
    complain(
        "warning: backslashes, control characters and binary data are written as backslash "
        "escapes: use --raw or --json for the exact bytes, as in `--raw | jq .`");
  out += '\n';
}

}  // namespace canopy::tools
