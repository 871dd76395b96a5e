#include "node/diagnostics/shared_settings.hpp"

#include <algorithm>
#include <set>

#include <fmt/format.h>

#include "base/id.hpp"

namespace canopy::node {
namespace {

constexpr char digest_mark = '#';

std::string setting_in(const SharedSettings& settings, const std::string& flag) {
  const auto found = settings.find(flag);
  return found == settings.end() ? "the default" : found->second;
}

std::string shown_setting(const std::string& flag, const std::string& value,
                          const std::string& compared = {}) {
  if (!value.starts_with(digest_mark)) return value;
  if (flag.ends_with("-file")) return compared.empty() ? "one version" : "another";
  return compared.starts_with(digest_mark) ? "another list" : "a list";
}

}  // namespace

std::string list_digest(std::vector<std::string> entries) {
  std::ranges::sort(entries);
  entries.erase(std::unique(entries.begin(), entries.end()), entries.end());
  const std::string text = fmt::format("setting {}", fmt::join(entries, "\n"));
  return digest_mark + Id::hash_of(text).to_hex().substr(0, 8);
}

std::vector<Finding> compare_settings(const SharedSettings& own,
                                      const std::map<std::string, SharedSettings>& others) {
  constexpr std::size_t named_max = 4;
  std::set<std::string> flags;
  for (const auto& setting : own) flags.insert(setting.first);
  for (const auto& other : others)
    for (const auto& setting : other.second) flags.insert(setting.first);
  std::vector<Finding> findings;
  for (const std::string& flag : flags) {
    const std::string here = setting_in(own, flag);
    std::string message =
        fmt::format("--{} differs: this peer has {}", flag, shown_setting(flag, here));
    std::size_t differing = 0;
    for (const auto& [label, settings] : others)
      if (const std::string there = setting_in(settings, flag);
          there != here && ++differing <= named_max)
        message += fmt::format(", {} has {}", label, shown_setting(flag, there, here));
    if (differing == 0) continue;
    if (differing > named_max)
      message += fmt::format(", and {} more differ", differing - named_max);
    findings.push_back(
        {"settings", Finding::Severity::warning, std::move(message),
         flag.ends_with("-file")
             ? "Copy the same file to every host. A token file then needs SIGHUP or --auto-reload."
             : fmt::format("Give them the same --{}, and restart them one at a time.", flag)});
  }
  return findings;
}

}  // namespace canopy::node
