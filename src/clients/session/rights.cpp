#include "clients/session/rights.hpp"

#include <algorithm>

#include <canopy/pattern.hpp>

#include "base/list_text.hpp"
#include "base/text/wildcard.hpp"
#include "base/text_reader.hpp"

namespace canopy::clients {
namespace {

bool is_queue_pattern(std::string_view pattern) {
  if (pattern.empty()) return false;
  if (pattern.ends_with('*'))
    pattern.remove_suffix(1);
  else if (pattern.ends_with(".fifo") && pattern != ".fifo")
    pattern = pattern.substr(0, pattern.rfind('.'));
  return std::ranges::all_of(pattern, [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '-' ||
           c == '_';
  });
}

constexpr const char* rights_expected =
    "the token must be followed by its rights: watch, work, inspect, publish, send, queue or "
    "admin, each alone or as RIGHT:PATTERN";

const char* unknown_right_problem(std::string_view name) {
  const std::string lower_case = queue::lowered(name);
  if (lower_case == "subscribe")
    return "there is no right 'subscribe': use watch, or work if the client uses consumers or "
           "queue groups, takes anycasts or answers requests";
  if (lower_case == "read")
    return "there is no right 'read': use inspect, and add work if the client uses consumers or "
           "queue groups, takes anycasts or answers requests";
  return rights_expected;
}

}  // namespace

Rights right_named(std::string_view name) {
  const std::string lower_case = queue::lowered(name);
  for (const auto& [known, right] : right_names)
    if (known == lower_case) return right;
  return Rights::none;
}

bool has_hash_in_pattern(std::string_view rights) {
  const std::size_t hash = rights.find('#');
  if (hash == std::string_view::npos) return false;
  const std::size_t word = rights.find_last_of(token_file_separators, hash) + 1;
  return rights.find(':', word) < hash;
}

ParsedRights parse_rights(std::string_view text) {
  ParsedRights parsed;
  bool has_pattern = false;
  while (!text.empty()) {
    const std::string_view field = text.substr(0, text.find_first_of(token_file_separators));
    text.remove_prefix(std::min(field.size() + 1, text.size()));
    const std::string_view word = trim_blanks(field);
    if (word.empty()) continue;
    const std::size_t colon = word.find(':');
    const Rights right = right_named(word.substr(0, colon));
    if (right == Rights::none) return {.problem = unknown_right_problem(word.substr(0, colon))};
    const bool is_for_queues = right == Rights::send || right == Rights::queue;
    if (colon == std::string_view::npos) {
      // Otherwise a damaged line end would give this token the next one's rights.
      if (has_pattern && *(word.data() - 1) != ',')
        return {.problem = "after a right with a pattern, separate the rights by commas alone"};
      if (is_for_queues)
        parsed.queues.push_back({right, "*"});
      else
        parsed.rights = static_cast<Rights>(static_cast<unsigned>(parsed.rights) |
                                            static_cast<unsigned>(right));
      continue;
    }
    const std::string_view pattern = word.substr(colon + 1);
    has_pattern = true;
    if (is_for_queues) {
      if (!is_queue_pattern(pattern))
        return {.problem =
                    "the rights send and queue take a queue's name or a prefix with *, as in "
                    "queue:jobs or queue:jobs-*"};
      parsed.queues.push_back({right, std::string(pattern)});
      continue;
    }
    parsed.scoped.push_back({right, GroupName::parse(pattern)});
    if (const auto problem = pattern_error(parsed.scoped.back().pattern.name); !problem.empty())
      return {.problem = std::string(problem)};
    if (looks_like_list(pattern) || pattern.starts_with('\''))
      parsed.warning =
          "a separator or quote is taken as part of a pattern: write a list as watch:a,watch:b";
  }
  if (parsed.rights == Rights::none && parsed.scoped.empty() && parsed.queues.empty())
    parsed.problem = rights_expected;
  return parsed;
}

}  // namespace canopy::clients
