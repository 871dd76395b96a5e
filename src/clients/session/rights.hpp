// The rights of API tokens, and their form in a token file. Plain values; permissions.hpp decides
// what they allow.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include <canopy/message.hpp>

namespace canopy::clients {

// A bit set, in which a right contains the bits of those that it includes.
enum class Rights : std::uint8_t {
  none = 0,
  watch = 1,
  publish = 2,
  inspect = watch | 4,
  work = watch | 8,
  // Tokens hold these two as ParsedRights::queues.
  send = 16,
  queue = send | 32,
  admin = 255,
};

constexpr bool includes(Rights held, Rights wanted) noexcept {
  return (static_cast<unsigned>(wanted) & ~static_cast<unsigned>(held)) == 0;
}

inline constexpr std::pair<std::string_view, Rights> right_names[] = {
    {"watch", Rights::watch},     {"work", Rights::work}, {"inspect", Rights::inspect},
    {"publish", Rights::publish}, {"send", Rights::send}, {"queue", Rights::queue},
    {"admin", Rights::admin}};

// Ignores case. Returns Rights::none for an unknown name.
Rights right_named(std::string_view name);

// Rights that hold only for the names that match a pattern.
struct ScopedRights {
  Rights rights = Rights::none;
  GroupName pattern;
};

// Patterns of groups never apply to queues.
struct QueueRights {
  Rights rights = Rights::queue;
  std::string pattern;  // a queue's name, or a prefix and `*`
};

// Neither message quotes the text, which may contain a token.
struct ParsedRights {
  Rights rights = Rights::none;
  std::vector<ScopedRights> scoped = {};
  std::string problem = {};
  std::string warning = {};
  std::vector<QueueRights> queues = {};
};

inline constexpr std::string_view token_file_separators = " \t,";

// Whether the first `#` stands in a pattern, where MQTT and AMQP would take it for a wildcard.
bool has_hash_in_pattern(std::string_view rights);
inline constexpr const char* hash_is_no_wildcard =
    "a pattern cannot contain #: the wildcards are * for one segment and > for the rest, and a "
    "comment needs a space before it";

// Reads a list of RIGHT and RIGHT:PATTERN.
ParsedRights parse_rights(std::string_view text);

}  // namespace canopy::clients
