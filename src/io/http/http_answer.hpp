// Parts of an answer's head (HTTP/1.1, RFC 9112). Pure functions.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace canopy::gateway {

// The text that follows a status code, such as "Not Found".
std::string_view reason_phrase(unsigned status);

// "Sun, 06 Nov 1994 08:49:37 GMT", of seconds since 1970.
std::string format_http_date(std::int64_t seconds);
// The reverse. It also accepts UTC, +0000 and -0000 as the zone.
std::optional<std::int64_t> parse_http_date(const std::string& text);

}  // namespace canopy::gateway
