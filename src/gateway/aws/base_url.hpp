// The URL below which clients reach the gateway: SCHEME://HOST[:PORT][/PREFIX]. Pure functions.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace canopy::gateway {

struct BaseUrl {
  std::string origin;  // "https://example.com:8443"
  std::string prefix;  // "/sqs", or empty

  std::string text() const { return origin + prefix; }
};

// Accepts http and https URLs whose path is a valid prefix. Trailing slashes are dropped.
std::optional<BaseUrl> parse_base_url(std::string_view text);

// Whether a path segment has the form ACCOUNT_REGION, with which a queue's path can begin.
bool is_regional_account(std::string_view segment);

// The longest start of the path that is valid as a prefix. The segments of a prefix consist of
// unreserved characters, and none is a word with which one of the gateway's own paths begins. So a
// path has only one meaning, whether or not a proxy has removed the prefix.
std::string_view longest_prefix(std::string_view path);

// Returns the path unchanged unless it lies below the prefix.
std::string_view without_prefix(std::string_view path, std::string_view prefix);

std::string_view without_trailing_slashes(std::string_view text);

}  // namespace canopy::gateway
