#include "gateway/aws/cors.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "base/text.hpp"
#include "base/text/url.hpp"
#include "base/text/wildcard.hpp"
#include "gateway/aws/base_url.hpp"
#include "io/http/http_text.hpp"

namespace canopy::gateway {

CorsPolicy::CorsPolicy(const std::vector<std::string>& origins) {
  for (const std::string& given : origins) {
    std::string origin = queue::lowered(without_trailing_slashes(given));
    if (queue::matches_pattern("http://*:80", origin) ||
        queue::matches_pattern("https://*:443", origin))
      origin.resize(origin.rfind(':'));
    origins_.push_back(std::move(origin));
  }
}

bool CorsPolicy::is_valid_origin(std::string_view text) {
  const UrlParts url = split_url(without_trailing_slashes(text));
  if (url.scheme.empty()) return text == "*";
  return is_host(url.scheme) && is_authority(url.authority) && url.path.empty() &&
         url.suffix.empty();
}

bool CorsPolicy::is_preflight(const Request& request) {
  return request.method == "OPTIONS" && !request.field("origin").empty();
}

bool CorsPolicy::allows(std::string_view origin) const {
  return is_valid_name(origin) &&
         std::ranges::any_of(origins_, [origin](const std::string& allowed) {
           return allowed == "*" || equal_ignoring_case(origin, allowed);
         });
}

std::string CorsPolicy::response_fields(const Request& request) const {
  std::string fields = "Vary: Origin\r\n";
  const std::string_view origin = request.field("origin");
  if (!allows(origin)) return fields;
  fields += fmt::format("Access-Control-Allow-Origin: {}\r\n", origin);
  if (!is_preflight(request))
    return fields + "Access-Control-Expose-Headers: x-amzn-RequestId, x-amzn-query-error, Date\r\n";
  const std::string_view headers = request.field("access-control-request-headers");
  if (!headers.empty() && is_printable(headers))
    fields += fmt::format("Access-Control-Allow-Headers: {}\r\n", headers);
  return fields +
         "Access-Control-Allow-Methods: GET, HEAD, POST\r\nAccess-Control-Max-Age: 600\r\n";
}

}  // namespace canopy::gateway
