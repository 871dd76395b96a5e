// Makes a client's bytes safe to show in a log or an error message. A pure function.
#pragma once

#include <string>
#include <string_view>

namespace canopy {

// Replaces control characters and invalid UTF-8 with \xNN, except for the bytes in `kept`. Text
// beyond about `bytes_max` is replaced with "...".
std::string printable_excerpt(std::string_view text, std::size_t bytes_max,
                              std::string_view kept = {});

}  // namespace canopy
