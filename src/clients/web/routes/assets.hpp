// The files of src/clients/web/assets, which the build compiles into the daemon.
#pragma once

#include <string_view>

namespace canopy::clients::web {

// Empty if there is no file with this name.
std::string_view find_asset(std::string_view name) noexcept;

}  // namespace canopy::clients::web
