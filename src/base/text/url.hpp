// Splits a URL into its parts without validating them, much like appendix B of RFC 3986.
//
// Boost.URL is not used. Debian's static library cannot be linked into libcanopy.so, which must not
// depend on a shared Boost, and later versions of Boost cannot be compiled from their headers.
#pragma once

#include <algorithm>
#include <string_view>

namespace canopy {

// The views point into the URL.
struct UrlParts {
  std::string_view scheme;
  std::string_view authority;  // [USER[:PASSWORD]@]HOST[:PORT]
  std::string_view path;
  std::string_view suffix;  // the query and the fragment, from the first '?' or '#'
};

// A text without "://" has neither a scheme nor an authority.
constexpr UrlParts split_url(std::string_view url) noexcept {
  UrlParts parts;
  parts.path = url.substr(0, std::min(url.find('?'), url.find('#')));
  parts.suffix = url.substr(parts.path.size());
  const std::size_t separator = parts.path.find("://");
  if (separator == std::string_view::npos) return parts;
  parts.scheme = url.substr(0, separator);
  parts.path.remove_prefix(separator + 3);
  parts.authority = parts.path.substr(0, parts.path.find('/'));
  parts.path.remove_prefix(parts.authority.size());
  return parts;
}

}  // namespace canopy
