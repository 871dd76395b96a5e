// Parses the W3C profile of ISO 8601.
#pragma once

#include <optional>
#include <string_view>

namespace canopy {

// Returns the seconds since 1970 of YYYY-MM[-DD[Thh:mm[:ss[.s]][Z|+hh:mm|-hh:mm]]]. The default
// time zone is UTC.
std::optional<double> parse_iso_time(std::string_view text);

}  // namespace canopy
