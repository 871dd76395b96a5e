#include "base/list_text.hpp"

#include <algorithm>
#include <cctype>

#include <fmt/format.h>

#include "base/text_reader.hpp"

namespace canopy {
namespace {

constexpr std::string_view principal_prefixes[] = {"peer:", "id:", "key:", "token:"};

bool is_principal(std::string_view word) {
  return word == "anyone" || word == "nobody" ||
         std::ranges::any_of(principal_prefixes,
                             [word](std::string_view prefix) { return word.starts_with(prefix); });
}

// A space alone is not suspicious, because a peer may be called "rack 1".
bool is_odd_peer_name(std::string_view name) {
  if (name != trim_blanks(name) || name.find_first_of(",;|\"") != std::string_view::npos ||
      name.find("peer:") != std::string_view::npos)
    return true;
  for (std::size_t i = 1; i < name.size(); ++i)
    if (name[i - 1] == ' ' && is_principal(name.substr(i))) return true;
  return false;
}

}  // namespace

std::vector<std::string_view> split_principals(std::string_view list) {
  std::vector<std::string_view> entries;
  std::size_t start = 0;
  for (std::size_t comma = list.find(','); comma != std::string_view::npos;) {
    const std::size_t next = list.find(',', comma + 1);
    const std::string_view word = trim_blanks(list.substr(0, next).substr(comma + 1));
    if (is_principal(word)) {
      entries.push_back(list.substr(start, comma - start));
      start = static_cast<std::size_t>(word.data() - list.data());
    }
    comma = next;
  }
  entries.push_back(list.substr(start));
  return entries;
}

bool looks_like_list(std::string_view name) noexcept {
  constexpr std::string_view no_break_space = "\xc2\xa0";
  return name.find_first_of(",;|\" \t") != std::string_view::npos ||
         name.find(no_break_space) != std::string_view::npos || name != trim_blanks(name);
}

std::string principals_warning(std::string_view list) {
  constexpr std::string_view prefix = "peer:";
  for (const std::string_view entry : split_principals(list))
    if (entry.starts_with(prefix) && is_odd_peer_name(entry.substr(prefix.size())))
      return fmt::format("'{}' is taken as one peer's name: write a list as peer:a,peer:b",
                         entry.substr(prefix.size()));
  return {};
}

std::string name_warning(std::string_view name, std::string_view kind, std::string_view remedy) {
  return looks_like_list(name) ? fmt::format("'{}' is taken as one {}: {}", name, kind, remedy)
                               : "";
}

std::string subjects_warning(const std::vector<std::string>& subjects) {
  const auto odd = std::ranges::find_if(subjects, looks_like_list);
  if (odd == subjects.end()) return {};
  return name_warning(*odd, "subject", "separate several by commas alone");
}

// Only a comma counts, because values such as "text/plain; charset=utf-8" are common. The value is
// not quoted, because it may be a secret.
std::string pair_warning(std::string_view pair) {
  const std::size_t equals = pair.find('=');
  std::string_view rest = pair.substr(equals + 1);
  if (rest.starts_with('{') || rest.starts_with('[')) return {};
  const auto is_key_character = [](unsigned char c) {
    return std::isalnum(c) != 0 || c == '-' || c == '_' || c == '.' || c == ':';
  };
  for (std::size_t comma = rest.find(','); comma != std::string_view::npos;
       comma = rest.find(',')) {
    rest = trim_blanks(rest.substr(comma + 1));
    const auto* end = std::ranges::find_if_not(rest, is_key_character);
    if (end != rest.begin() && end != rest.end() && *end == '=')
      return fmt::format(
          "all that follows '{}' is taken as one value: repeat the option to give several",
          pair.substr(0, equals + 1));
  }
  return {};
}

}  // namespace canopy
