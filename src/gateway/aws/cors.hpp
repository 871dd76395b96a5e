// Cross-origin resource sharing: which web pages may call the gateway. Immutable and thread-safe.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "io/http/http_request.hpp"

namespace canopy::gateway {

class CorsPolicy {
 public:
  CorsPolicy() = default;
  explicit CorsPolicy(const std::vector<std::string>& origins);

  // Accepts "*" and SCHEME://HOST[:PORT], with or without a trailing slash.
  static bool is_valid_origin(std::string_view text);
  static bool is_preflight(const Request& request);

  bool enabled() const noexcept { return !origins_.empty(); }
  bool allows(std::string_view origin) const;

  // The header lines to add to the response to this request.
  std::string response_fields(const Request& request) const;

 private:
  std::vector<std::string> origins_;  // as browsers write them
};

}  // namespace canopy::gateway
