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
  queue = 16,  // tokens hold it as a list of patterns: see ParsedRights::queues
  admin = 255,
};

constexpr bool includes(Rights held, Rights wanted) noexcept {
  return (static_cast<unsigned>(wanted) & ~static_cast<unsigned>(held)) == 0;
}

inline constexpr std::pair<std::string_view, Rights> right_names[] = {
    {"watch", Rights::watch},     {"work", Rights::work},   {"inspect", Rights::inspect},
    {"publish", Rights::publish}, {"queue", Rights::queue}, {"admin", Rights::admin}};

// Ignores case. Returns Rights::none for an unknown name.
Rights right_named(std::string_view name);

// Rights that hold only for the names that match a pattern.
struct ScopedRights {
  Rights rights = Rights::none;
  GroupName pattern;
};

// Neither message quotes the text, which may contain a token.
struct ParsedRights {
  Rights rights = Rights::none;
  std::vector<ScopedRights> scoped = {};
  std::string problem = {};
  std::string warning = {};
  // Each is a queue's name, or a prefix and `*`. Patterns of groups never apply to queues.
  std::vector<std::string> queues = {};
};

inline constexpr std::string_view token_file_separators = " \t,";

// Reads a list of RIGHT and RIGHT:PATTERN.
ParsedRights parse_rights(std::string_view text);

}  // namespace canopy::clients
