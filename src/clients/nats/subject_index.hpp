// The syntax of NATS subjects, and an index of one connection's filters. Not thread-safe.
#pragma once

#include <algorithm>
#include <string>
#include <string_view>
#include <unordered_map>

#include <canopy/pattern.hpp>

namespace canopy::clients::nats {

// No token is empty, and `>` is only the last one.
inline bool is_filter(std::string_view text) noexcept {
  return !text.empty() && !text.starts_with('.') && !text.ends_with('.') &&
         !text.starts_with(">.") && text.find("..") == std::string_view::npos &&
         text.find(".>.") == std::string_view::npos;
}

// The text before the first wildcard token.
inline std::string_view literal_prefix(std::string_view filter) noexcept {
  for (std::size_t start = 0; start < filter.size();) {
    const std::size_t end = std::min(filter.find('.', start), filter.size());
    if (end == start + 1 && (filter[start] == '*' || filter[start] == '>'))
      return filter.substr(0, start);
    start = end + 1;
  }
  return filter;
}

// An entry has a `filter()`, which must stay unchanged until the entry is removed.
template <class Entry>
class SubjectIndex {
 public:
  void add(Entry& entry) { table_of(entry).emplace(literal_prefix(entry.filter()), &entry); }

  void remove(Entry& entry) {
    Table& table = table_of(entry);
    const auto [first, last] = table.equal_range(literal_prefix(entry.filter()));
    const auto found =
        std::find_if(first, last, [&entry](const auto& item) { return item.second == &entry; });
    if (found != last) table.erase(found);
  }

  // `visit` must not change the index.
  template <class Visit>
  void for_each_match(std::string_view subject, Visit visit) const {
    if (!literals_.empty())
      for (auto [next, last] = literals_.equal_range(subject); next != last; ++next)
        visit(*next->second);
    if (patterns_.empty()) return;
    for (std::size_t size = 0;; ++size) {
      for (auto [next, last] = patterns_.equal_range(subject.substr(0, size)); next != last; ++next)
        if (pattern_matches(next->second->filter(), subject)) visit(*next->second);
      size = subject.find('.', size);
      if (size == std::string_view::npos) return;
    }
  }

 private:
  using Table = std::unordered_multimap<std::string_view, Entry*>;

  Table& table_of(const Entry& entry) {
    return looks_like_pattern(entry.filter()) ? patterns_ : literals_;
  }

  Table literals_;
  Table patterns_;  // by their literal prefixes
};

}  // namespace canopy::clients::nats
