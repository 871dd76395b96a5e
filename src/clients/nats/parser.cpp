#include "clients/nats/parser.hpp"

#include <algorithm>
#include <array>

#include "base/number.hpp"

namespace canopy::clients::nats {
namespace {

constexpr std::size_t line_bytes_max = arguments_bytes_max + sizeof "CONNECT \r\n";

constexpr bool is_separator(char c) noexcept {
  return static_cast<unsigned char>(c) <= ' ' && (c == ' ' || c == '\t' || c == '\r' || c == '\n');
}

// Removes `verb`, which is in lower case, and the separators after it.
bool take_verb(std::string_view& line, std::string_view verb, bool needs_separator) noexcept {
  if (line.size() < verb.size()) return false;
  for (std::size_t i = 0; i < verb.size(); ++i)
    if ((line[i] >= 'A' && line[i] <= 'Z' ? line[i] + ('a' - 'A') : line[i]) != verb[i])
      return false;
  std::size_t end = verb.size();
  while (end < line.size() && is_separator(line[end])) ++end;
  if (needs_separator && end == verb.size()) return false;
  line.remove_prefix(end);
  return true;
}

// One more than any command takes, so that a surplus shows in `count`.
struct Arguments {
  std::array<std::string_view, 5> words;
  std::size_t count = 0;

  explicit Arguments(std::string_view text) noexcept {
    for (std::size_t at = 0; at < text.size() && count < words.size(); ++at) {
      const std::size_t start = at;
      while (at < text.size() && !is_separator(text[at])) ++at;
      if (at != start) words[count++] = {text.data() + start, at - start};
    }
  }
};

ParseStatus read_publication(std::string_view line, std::string_view rest,
                             std::size_t payload_bytes_max, Parsed& parsed) noexcept {
  Command& command = parsed.command;
  const Arguments arguments(line);
  const std::size_t sizes = command.has_headers ? 2 : 1;
  if (arguments.count != sizes + 1 && arguments.count != sizes + 2)
    return ParseStatus::bad_arguments;
  const auto total = read_decimal<std::uint64_t>(arguments.words[arguments.count - 1]);
  const auto head = read_decimal<std::uint64_t>(
      command.has_headers ? arguments.words[arguments.count - 2] : std::string_view("0"));
  if (!total || !head || *head > *total) return ParseStatus::bad_arguments;
  if (*total > payload_bytes_max) return ParseStatus::payload_too_large;
  if (rest.size() > *total && rest[*total] != '\r') return ParseStatus::unknown_operation;
  if (rest.size() < *total + 2) return ParseStatus::incomplete;
  if (rest[*total + 1] != '\n') return ParseStatus::unknown_operation;
  command.operation = Operation::publish;
  command.subject = arguments.words[0];
  if (arguments.count == sizes + 2) command.reply = arguments.words[1];
  command.header_block = rest.substr(0, *head);
  command.payload = rest.substr(*head, *total - *head);
  parsed.size += *total + 2;
  return ParseStatus::complete;
}

ParseStatus read_subscription(std::string_view line, Command& command) noexcept {
  const Arguments arguments(line);
  if (arguments.count != 2 && arguments.count != 3) return ParseStatus::bad_arguments;
  command.operation = Operation::subscribe;
  command.subject = arguments.words[0];
  if (arguments.count == 3) command.queue = arguments.words[1];
  command.sid = arguments.words[arguments.count - 1];
  return ParseStatus::complete;
}

// Like nats-server, it reads a maximum that is not a positive number as none.
ParseStatus read_unsubscription(std::string_view line, Command& command) noexcept {
  const Arguments arguments(line);
  if (arguments.count != 1 && arguments.count != 2) return ParseStatus::bad_arguments;
  command.operation = Operation::unsubscribe;
  command.sid = arguments.words[0];
  if (arguments.count == 2)
    command.messages_max = read_decimal<std::uint64_t>(arguments.words[1]).value_or(0);
  return ParseStatus::complete;
}

ParseStatus read_other(std::string_view& line, Command& command) noexcept {
  constexpr std::pair<std::string_view, Operation> verbs[] = {
      {"ping", Operation::ping},   {"pong", Operation::pong},    {"connect", Operation::connect},
      {"+ok", Operation::ignored}, {"info", Operation::ignored}, {"-err", Operation::error}};
  for (const auto& [verb, operation] : verbs) {
    if (!take_verb(line, verb, false)) continue;
    command.operation = operation;
    command.payload = line;
    return ParseStatus::complete;
  }
  return ParseStatus::unknown_operation;
}

}  // namespace

Parsed parse_command(std::string_view input, std::size_t payload_bytes_max) noexcept {
  Parsed parsed;
  const std::size_t end = input.substr(0, line_bytes_max).find('\n');
  if (end == std::string_view::npos) {
    if (input.size() >= line_bytes_max) parsed.status = ParseStatus::line_too_long;
    return parsed;
  }
  std::string_view line = input.substr(0, end);
  if (line.ends_with('\r')) line.remove_suffix(1);
  parsed.size = end + 1;
  Command& command = parsed.command;
  const bool is_plain_publish = take_verb(line, "pub", true);
  command.has_headers = !is_plain_publish && take_verb(line, "hpub", true);
  if (is_plain_publish || command.has_headers)
    parsed.status = read_publication(line, input.substr(end + 1), payload_bytes_max, parsed);
  else if (take_verb(line, "sub", true))
    parsed.status = read_subscription(line, command);
  else if (take_verb(line, "unsub", true))
    parsed.status = read_unsubscription(line, command);
  else
    parsed.status = read_other(line, command);
  if (line.size() > arguments_bytes_max) parsed.status = ParseStatus::line_too_long;
  return parsed;
}

bool is_argument(std::string_view text) noexcept {
  return !text.empty() && text.size() <= arguments_bytes_max &&
         std::ranges::none_of(text, [](char byte) { return byte <= ' ' && is_separator(byte); });
}

}  // namespace canopy::clients::nats
