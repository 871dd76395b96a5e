#include "files/exclusion.hpp"

#include <algorithm>
#include <array>

#include <fnmatch.h>

#include "files/env.hpp"

namespace canopy::files {
namespace {

constexpr std::size_t patterns_max = 256;
constexpr std::size_t pattern_bytes_max = 1024;
constexpr std::array<std::string_view, 3> journal_suffixes{"-journal", "-shm", "-wal"};

// The length of the pattern's first element that stands for one character.
std::size_t element_bytes(std::string_view pattern) {
  if (pattern.starts_with('\\')) return std::min<std::size_t>(2, pattern.size());
  if (!pattern.starts_with('[')) return 1;
  std::size_t at = pattern.starts_with("[!") || pattern.starts_with("[^") ? 2 : 1;
  do {
    const std::size_t class_end =
        pattern.substr(at).starts_with("[:") ? pattern.find(":]", at) : std::string_view::npos;
    at = class_end == std::string_view::npos ? at + 1 : class_end + 2;
  } while (at < pattern.size() && pattern[at] != ']');
  return at < pattern.size() ? at + 1 : 1;
}

// Like fnmatch() with FNM_PATHNAME, but "**" matches slashes too.
bool matches_glob(std::string_view pattern, std::string_view text) {
  // By length: whether the pattern so far matches that start of the text.
  std::vector<bool> reached(text.size() + 1);
  reached[0] = true;
  while (!pattern.empty()) {
    const std::size_t stars = std::min(pattern.find_first_not_of('*'), pattern.size());
    const std::string element(pattern.substr(0, stars != 0 ? stars : element_bytes(pattern)));
    pattern.remove_prefix(element.size());
    for (std::size_t at = 0; stars != 0 && at < text.size(); ++at)
      if (reached[at] && (stars > 1 || text[at] != '/')) reached[at + 1] = true;
    for (std::size_t at = text.size(); stars == 0 && at-- > 0;)
      reached[at + 1] = reached[at] && ::fnmatch(element.c_str(), std::array{text[at], '\0'}.data(),
                                                 FNM_PATHNAME) == 0;
    if (stars == 0) reached[0] = false;
  }
  return reached.back();
}

bool matches_path(std::string pattern, const std::string& path, bool is_directory) {
  if (pattern.ends_with('/')) {
    if (!is_directory) return false;
    pattern.pop_back();
  }
  const bool is_anchored = pattern.starts_with('/');
  if (is_anchored) pattern.erase(0, 1);
  const bool spans_parts = pattern.find("**") != std::string::npos;
  // An anchored pattern starts at the top-level name, as in rsync, or directly below it.
  for (std::size_t start = 0, level = 0; !is_anchored || level < 2; ++level) {
    const std::size_t slash = path.find('/', start);
    const bool is_top = start == 0 && slash == std::string::npos;
    if (!(is_anchored && is_top && is_directory) &&
        (spans_parts ? matches_glob(pattern, std::string_view(path).substr(start))
                     : ::fnmatch(pattern.c_str(), path.c_str() + start, FNM_PATHNAME) == 0))
      return true;
    if (slash == std::string::npos) break;
    start = slash + 1;
  }
  return false;
}

}  // namespace

void check_patterns(const std::vector<std::string>& patterns) {
  const auto is_invalid = [](const std::string& pattern) {
    return pattern.find_first_not_of('/') == std::string::npos ||
           pattern.size() > pattern_bytes_max || pattern.find('\0') != std::string::npos;
  };
  if (patterns.size() > patterns_max || std::ranges::any_of(patterns, is_invalid))
    throw FileError("--exclude takes up to 256 patterns, each a name or path of 1 to 1,024 bytes");
}

std::string normalize_pattern(std::string pattern) {
  if (pattern.starts_with("./")) pattern.erase(0, 1);
  if (pattern.ends_with("/.")) pattern.pop_back();
  for (const std::string_view needless : {"/./", "//"}) {
    for (auto at = pattern.find(needless); at != std::string::npos; at = pattern.find(needless, at))
      pattern.erase(at, needless.size() - 1);
  }
  return pattern;
}

bool is_excluded(const std::vector<std::string>& patterns, const std::string& path,
                 bool is_directory) {
  return std::ranges::any_of(patterns, [&](const std::string& pattern) {
    return matches_path(pattern, path, is_directory);
  });
}

bool is_protected(const std::vector<std::string>& patterns, const std::string& path,
                  bool is_directory) {
  if (is_excluded(patterns, path, is_directory)) return true;
  const auto database = is_directory ? std::nullopt : journal_owner(path);
  return database && is_excluded(patterns, *database, false);
}

std::optional<std::string> journal_owner(const std::string& path) {
  for (const std::string_view suffix : journal_suffixes)
    if (path.ends_with(suffix)) return path.substr(0, path.size() - suffix.size());
  return std::nullopt;
}

std::vector<std::string> likely_journals(const std::vector<std::string>& patterns,
                                         const std::string& path) {
  std::vector<std::string> journals;
  if (journal_owner(path)) return journals;
  const std::string name = path.substr(path.rfind('/') + 1);
  const bool is_database =
      name.find(".db") != std::string::npos || name.find("sqlite") != std::string::npos;
  for (const std::string_view suffix : journal_suffixes)
    if (std::string journal = path + std::string(suffix);
        is_database || is_excluded(patterns, journal, false))
      journals.push_back(std::move(journal));
  return journals;
}

}  // namespace canopy::files
