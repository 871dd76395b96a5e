// Short lists of a host's entries, for reports and warnings.
#pragma once

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "files/catalog.hpp"

namespace canopy::files {

// The paths must fit into a report under the lowest --limit-payload.
inline constexpr int lost_paths_max = 50;
inline constexpr std::size_t lost_paths_bytes_max = 2000;

inline void add_loss(Losses& losses, const std::string& path) {
  losses.set_count(losses.count() + 1);
  if (losses.paths_size() < lost_paths_max && losses.ByteSizeLong() < lost_paths_bytes_max)
    losses.add_paths(abridged(path));
}

// Such as "'a', 'b' and 3 more". Those nearest to the top come first.
inline std::string name_some(std::vector<std::string> paths) {
  constexpr std::size_t named_max = 5;
  const auto rank = [](std::string_view path) {
    return std::pair(std::count(path.begin(), path.end() - 1, '/'), path);
  };
  const std::size_t named = std::min(paths.size(), named_max);
  const auto end = paths.begin() + static_cast<std::ptrdiff_t>(named);
  std::ranges::partial_sort(paths, end, {}, rank);
  const std::string text = fmt::format("'{}'", fmt::join(paths.begin(), end, "', '"));
  return named == paths.size() ? text : fmt::format("{} and {} more", text, paths.size() - named);
}

}  // namespace canopy::files
