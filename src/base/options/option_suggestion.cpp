#include "base/options/option_suggestion.hpp"

#include <algorithm>
#include <array>
#include <ranges>
#include <utility>

#include "base/words.hpp"

namespace canopy {
namespace {

constexpr std::size_t variable_prefix_size = std::string_view("CANOPY").size();

bool is_service_link(std::string_view name, std::string_view value) {
  for (const std::string_view part : {"_SERVICE_HOST", "_SERVICE_PORT", "_PORT_", "_ENV_"})
    if (name.find(part) != std::string_view::npos) return true;
  return name.ends_with("_PORT") && value.find("://") != std::string_view::npos;
}

std::string_view variable_for_synonym(std::string_view name) {
  static constexpr std::array<std::pair<std::string_view, std::string_view>, 8> synonyms{{
      {"CANOPY_HOME", "CANOPY_DATA"},
      {"CANOPY_DIR", "CANOPY_DATA"},
      {"CANOPY_STORAGE_DIR", "CANOPY_DATA"},
      {"CANOPY_STORAGE_PATH", "CANOPY_DATA"},
      {"CANOPY_SEEDS", "CANOPY_JOIN"},
      {"CANOPY_PEERS", "CANOPY_JOIN"},
      {"CANOPY_SOCKET", "CANOPY_CONTROL"},
      {"CANOPY_TLS_CERT", "CANOPY_TLS_CERTIFICATE"},
  }};
  for (const auto& [synonym, variable] : synonyms)
    if (name.starts_with(synonym)) return variable;
  return {};
}

// Whether one name is the other with something added, as in CANOPY_DATA_DIR or CANOPY_NODE_NAME.
bool extends_variable(std::string_view longer, std::string_view shorter) {
  return longer.starts_with(shorter) || longer.ends_with(shorter.substr(variable_prefix_size));
}

}  // namespace

std::string suggest_variable(std::string_view name, std::string_view value,
                             const std::vector<std::string>& known) {
  if (is_service_link(name, value)) return {};
  if (const auto synonym = std::ranges::find(known, variable_for_synonym(name));
      synonym != known.end())
    return *synonym;
  // Two edits turn a short word into an unrelated one.
  const std::size_t edits_max = name.size() <= variable_prefix_size + 5 ? 1 : 2;
  // This runs at every start, for each unknown variable, and most names need no comparison.
  const auto has_similar_size = [&](const std::string& candidate) {
    return candidate.size() + edits_max >= name.size() &&
           candidate.size() <= name.size() + edits_max;
  };
  const auto similar =
      known | std::views::filter(has_similar_size) | std::ranges::to<std::vector>();
  const std::string_view nearest = nearest_word(name, similar);
  if (!nearest.empty() && edit_distance(name, nearest) <= edits_max) return std::string(nearest);
  std::string best;
  for (const std::string& candidate : known) {
    const bool related = extends_variable(name, candidate) || extends_variable(candidate, name);
    if (related && candidate.size() > best.size()) best = candidate;
  }
  return best;
}

}  // namespace canopy
