// Guesses which option an unknown CANOPY_ environment variable was meant to set.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace canopy {

// Returns one of the `known` variables, or an empty string if none is likely. Variables that
// Kubernetes and Docker inject for a service named "canopy..." never get a suggestion.
std::string suggest_variable(std::string_view name, std::string_view value,
                             const std::vector<std::string>& known);

}  // namespace canopy
